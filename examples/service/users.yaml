# Sends up to 20 requests a second to the Service, for about an hour, and logs each answer.
apiVersion: v1
kind: Pod
metadata:
  name: users
  labels: {app: users}
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  containers:
  - name: users
    image: docker.io/library/python:3.14-slim-bookworm
    command:
    - python3
    - -uc
    - |
      import pathlib, time, urllib.request
      served = pathlib.Path("/tmp/served")
      for _ in range(72_000):
          try:
              with urllib.request.urlopen("http://$(ORDERS_SERVICE_HOST)/orders", timeout=30) as answer:
                  print(answer.read().decode().strip())
              served.touch()
          except OSError as error:
              if served.exists():  # a policy applies to a new pod only after a moment
                  print("failed:", error)
          time.sleep(0.05)
    readinessProbe:
      exec: {command: [test, -e, /tmp/served]}
      periodSeconds: 3
      timeoutSeconds: 5
