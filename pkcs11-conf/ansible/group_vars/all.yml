kms_group: web
acme_email: admin@example.com
acme_server: https://acme-v02.api.letsencrypt.org/directory
# Each site is a name, or a list of names such as [example.com, www.example.com].
sites: [docs.example.com]
# For OpenBao or Vault: BAO_ADDR and BAO_CACERT.
kms_environment: {}

# For kmsd: with the administrator's password, the playbook logs in by itself. Encrypt it with ansible-vault.
# kms_password: "{{ vault_kms_password }}"
# These three default to root's last login on the renewer.
# kms_user: admin@localhost
# kms_endpoint: https://kms.example.com:8443
# kms_ca_file: /var/lib/kmsd/data/ca.pem

# Further options of `kmsctl nginx adopt`.
# kms_adopt_options: [--except=old.example.com]
