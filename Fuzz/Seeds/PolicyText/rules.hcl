acl = "read"
key_prefix "app/" { policy = "list" }
key "app/secret" { policy = "deny" }
service "web" {
  policy = "write"
  intentions = "read"
}
