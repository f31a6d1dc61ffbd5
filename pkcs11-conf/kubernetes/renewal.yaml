# Renews all sites by ACME, and stores their chains in the KMS. The NGINX pods answer the challenges, and fetch the chains.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: renewal
automountServiceAccountToken: false
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: renewal
spec:
  schedule: "*/5 * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 0
      activeDeadlineSeconds: 1800
      template:
        spec:
          # The KMS records this name, so it must not change with each run.
          hostname: renewal
          serviceAccountName: renewal
          enableServiceLinks: false
          restartPolicy: Never
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001
            runAsGroup: 10001
            fsGroup: 10001
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: renewal
              image: kms-nginx
              envFrom:
                - configMapRef: {name: kms}
              env:
                - {name: KMS_PKCS11_AUTH_ROLE, value: renewal}
                - {name: KMS_NGINX_SITES, value: ""}
              # A repeated setup changes nothing. --sync-wait must exceed KMS_NGINX_POLL_SECONDS.
              args:
                - sh
                - -ec
                - |
                  state=/var/lib/kms-renew/renewer
                  group=${KMS_PKCS11_MOUNT:-transit}
                  kmsctl renewer setup --group "$group" --state $state --no-timer --http-port 8080 --sync-wait 2m \
                      --acme-email "$ACME_EMAIL" --acme-server "$ACME_SERVER"
                  exec kmsctl renewer run --state $state
              resources:
                requests: {cpu: 100m, memory: 128Mi}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: run, mountPath: /run}
                - {name: kms, mountPath: /etc/kms-pkcs11, readOnly: true}
                - {name: state, mountPath: /var/lib/kms-renew}
          volumes:
            - name: run
              emptyDir: {}
            - name: kms
              projected:
                sources:
                  - configMap: {name: kms-ca}
                  # With this audience, the token is of no use at the Kubernetes API.
                  - serviceAccountToken: {path: token, audience: kms, expirationSeconds: 3600}
            - name: state
              persistentVolumeClaim: {claimName: renewal}
---
# It keeps the ACME account, and the record of failed orders.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: renewal
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
