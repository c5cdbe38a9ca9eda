FROM docker.io/library/python:3.14-slim-bookworm
WORKDIR /app
COPY notes.py ./
ARG VERSION=v1
COPY versions/$VERSION.sql migrations.sql
USER 1000
CMD ["python3", "notes.py", "serve"]
