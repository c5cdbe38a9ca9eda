exec /tmp/release-ywkgv42j/server-v2 "$1"
