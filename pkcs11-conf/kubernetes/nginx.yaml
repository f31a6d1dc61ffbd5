apiVersion: v1
kind: ServiceAccount
metadata:
  name: www
automountServiceAccountToken: false
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: www
spec:
  replicas: 2
  strategy:
    rollingUpdate: {maxUnavailable: 0}
  selector:
    matchLabels: {app: www}
  template:
    metadata:
      labels: {app: www}
    spec:
      serviceAccountName: www
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: www
          image: kms-nginx
          envFrom:
            - configMapRef: {name: kms}
          env:
            - {name: KMS_PKCS11_AUTH_ROLE, value: www}
          ports:
            - {name: http, containerPort: 8080}
            - {name: https, containerPort: 8443}
          # A new pod gets traffic only after it has signed. It waits for 115 days before a restart.
          startupProbe:
            exec: {command: [healthy, sign]}
            # The first sync, after 10 seconds, lets it answer the CA's challenges.
            initialDelaySeconds: 15
            periodSeconds: 10
            timeoutSeconds: 30
            failureThreshold: 1000000
          # These two need no KMS, so open connections and resumed sessions survive an outage.
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 5
          # The load balancer needs a moment to drop the pod.
          lifecycle:
            preStop:
              exec: {command: [sleep, "5"]}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: run, mountPath: /run}
            - {name: kms, mountPath: /etc/kms-pkcs11, readOnly: true}
            - {name: nginx, mountPath: /etc/nginx/nginx.conf, subPath: nginx.conf, readOnly: true}
      volumes:
        - name: run
          emptyDir: {}
        - name: kms
          projected:
            sources:
              - configMap: {name: kms-ca}
              # With this audience, the token is of no use at the Kubernetes API.
              - serviceAccountToken: {path: token, audience: kms, expirationSeconds: 3600}
        - name: nginx
          configMap: {name: nginx}
---
apiVersion: v1
kind: Service
metadata:
  name: www
spec:
  type: LoadBalancer
  selector: {app: www}
  ports:
    - {name: http, port: 80, targetPort: http}
    - {name: https, port: 443, targetPort: https}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: www
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: www}
