# Stands for the server that has your release files. It loses them with its pod.
apiVersion: apps/v1
kind: Deployment
metadata: {name: releases}
spec:
  selector:
    matchLabels: {app: releases}
  template:
    metadata:
      labels: {app: releases, sidecar.istio.io/inject: "false"}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: server
        image: docker.io/library/python:3.14-slim-bookworm
        command: [python3, -m, http.server, --directory, /files, "8080"]
        readinessProbe:
          tcpSocket: {port: 8080}
          periodSeconds: 2
        volumeMounts:
        - {name: files, mountPath: /files}
      volumes:
      - {name: files, emptyDir: {}}
---
apiVersion: v1
kind: Service
metadata: {name: releases}
spec:
  selector: {app: releases}
  ports:
  - {name: http, port: 80, targetPort: 8080}
