# The policy of kms-snapshot.service. A snapshot is useless without the cluster's unseal key.
path "sys/storage/raft/snapshot" { capabilities = ["read"] }
path "kms-reports/"              { capabilities = ["list"] }
path "kms-reports/+/snapshot"    { capabilities = ["create", "read", "update"] }
