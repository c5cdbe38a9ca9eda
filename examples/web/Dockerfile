FROM docker.io/library/python:3.14-slim-bookworm
WORKDIR /app
COPY server.py client.py ./
ARG VERSION=v1
COPY versions/$VERSION.json settings.json
USER 1000
CMD ["python3", "server.py"]
