# NGINX with its keys in OpenBao or Vault, and no secret. See docs/recipes/container.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: web

resources:
  - namespace.yaml
  - nginx.yaml
  - renewal.yaml

images:
  - name: kms-nginx
    newName: registry.example.com/kms-nginx
    newTag: "1"

# A change gives a ConfigMap a new name, which replaces the pods.
configMapGenerator:
  - name: kms
    literals:
      - KMS_PKCS11_BACKEND=openbao
      - KMS_PKCS11_API_ENDPOINT=https://bao.example.com:8200
      - KMS_PKCS11_CA_CERTS_FILE=/etc/kms-pkcs11/ca.pem
      - KMS_PKCS11_AUTH=kubernetes
      - KMS_PKCS11_JWT_FILE=/etc/kms-pkcs11/token
      - KMS_NGINX_SITES=www-example-com
      - KMS_NGINX_POLL_SECONDS=60
      - ACME_EMAIL=admin@example.com
      - ACME_SERVER=https://acme-v02.api.letsencrypt.org/directory
  - name: kms-ca
    files: [ca.pem]
  - name: nginx
    files: [nginx.conf]
