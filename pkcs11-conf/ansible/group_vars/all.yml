# The group that holds the keys, and the contact of the renewer's ACME account.
kms_group: web
acme_email: admin@example.com
# The CA of all listed sites, except those with a bought certificate. A change replaces their certificates, unless fewer
# clients would accept the new ones.
acme_server: https://acme-v02.api.letsencrypt.org/directory
# Each site is a name, or a list of names such as [example.com, www.example.com].
sites: [docs.example.com]
# For OpenBao or Vault: BAO_ADDR and BAO_CACERT.
kms_environment: {}

# For kmsd: with the administrator's password, the playbook logs in by itself. Encrypt it with ansible-vault.
# That administrator must have no second factor. Without the password, root must log in on the renewer before a run that
# changes the renewer, connects a server or imports a key.
# kms_password: "{{ vault_kms_password }}"
# These three default to root's last login on the renewer.
# kms_user: admin@localhost
# kms_endpoint: https://kms.example.com:8443
# kms_ca_file: /var/lib/kmsd/data/ca.pem

# Further options of `kmsctl nginx adopt`.
# kms_adopt_options: [--except=old.example.com]
