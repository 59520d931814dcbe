# weir proxy as a sidecar limits an unchanged service. It asks the release weir in the namespace weir, so all pods
# of the service share their counts. Replace both images, and make the Secret in the service's namespace:
#
#   weir auth key create --name shop-web --role limiter --domain shop > key
#   kubectl create secret generic shop-weir --from-file=key --from-file=ca.crt
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  replicas: 2
  selector:
    matchLabels: {app: shop}
  template:
    metadata:
      labels: {app: shop}
    spec:
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532 # lets the proxy read its Secret
        seccompProfile: {type: RuntimeDefault}
      containers:
        # The service must listen on 127.0.0.1:8080 alone, or other pods get around the limits.
        - name: shop
          image: registry.example.com/shop:1.0
          lifecycle:
            preStop:
              sleep: {seconds: 5} # it serves for as long as the proxy does
          securityContext:
            runAsNonRoot: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
        - name: weir
          image: registry.example.com/weir:1.0
          args:
            - proxy
            - --listen=:8000
            - --status-listen=:8001
            - --upstream=http://127.0.0.1:8080
            - --domain=shop
            - --attribute=user=header:X-User
            - --addr=weir.weir.svc:7070
            - --tls-ca=/etc/weir/ca.crt
            - --key-file=/etc/weir/key
            # This trusts nobody, which is right if clients connect directly. Behind an ingress, give the network of its pods.
            - --trusted-proxies=
          ports:
            - {name: http, containerPort: 8000}
            - {name: status, containerPort: 8001}
          # The kubelet reaches the service only through the proxy. Name a path of the service that no policy limits.
          readinessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 2
          livenessProbe:
            httpGet: {path: /healthz, port: status}
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 256Mi}
          securityContext:
            runAsNonRoot: true
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: weir, mountPath: /etc/weir, readOnly: true}
            # Its saved rules let the proxy restart while no node responds.
            - {name: rules, mountPath: /data}
      volumes:
        - {name: rules, emptyDir: {sizeLimit: 16Mi}}
        - name: weir
          secret: {secretName: shop-weir, defaultMode: 288} # 0440
---
apiVersion: v1
kind: Service
metadata:
  name: shop
spec:
  selector: {app: shop}
  ports:
    - {name: http, port: 80, targetPort: http}
