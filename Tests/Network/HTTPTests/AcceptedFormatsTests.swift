import Bytes
import HTTP
import Testing

@Suite struct AcceptedFormatsTests {
    private func formats(_ header: String) -> AcceptedFormats {
        let bytes = Array(header.utf8)
        return AcceptedFormats(bytes.rawSpan)
    }

    private func parameters(_ query: String) -> QueryParameters {
        let bytes = Array(query.utf8)
        return QueryParameters(bytes.rawSpan)
    }

    @Test(arguments: [
        ("application/openmetrics-text", true),
        ("application/openmetrics-text;version=1.0.0,*/*;q=0.1", true),
        ("application/json, Application/OpenMetrics-Text ;q=0", true),
        ("text/plain; version=0.4.0;q=0.5", true),
        ("text/plain;q=0.5;version=0.4.0", false),
        ("text/plain;version=0.0.4", false),
        ("text/plain", false),
        ("text/plain;", false),
        ("application/openmetrics-text2", false),
        (",,;;,  ;  ,,;", false),
        ("*/*", false),
        ("", false),
    ])
    func `any entry of the header selects Prometheus' format`(_ test: (String, Bool)) {
        #expect(formats(test.0).wantsPrometheus(QueryParameters()) == test.1)
    }

    @Test(arguments: [
        ("text/plain", true),
        ("text/plain; charset=utf-8, application/json", true),
        ("application/json, text/plain", false),
        ("Text/Plain", false),
        ("*/*", false),
    ])
    func `only the start of the header selects plain text`(_ test: (String, Bool)) {
        #expect(formats(test.0).wantsText(QueryParameters()) == test.1)
    }

    @Test func `either the header or the parameter is enough`() {
        #expect(formats("application/json").wantsText(parameters("format=text")))
        #expect(formats("text/plain").wantsText(parameters("format=json")))
        #expect(AcceptedFormats().wantsPrometheus(parameters("format=prometheus")))
        #expect(!AcceptedFormats().wantsPrometheus(parameters("format=text")))
    }
}
