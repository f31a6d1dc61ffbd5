kms_group: web
acme_email: admin@example.com
acme_server: https://acme-v02.api.letsencrypt.org/directory
sites: [docs.example.com]
# For OpenBao or Vault: BAO_ADDR and BAO_CACERT.
kms_environment: {}
