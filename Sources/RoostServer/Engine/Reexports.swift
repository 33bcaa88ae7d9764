@_exported import ClusterMembers
@_exported import NodeMetrics
@_exported import RequestTracing
