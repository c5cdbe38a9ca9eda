VERSION=2 exec /tmp/release-fibl8k75/server "$1"
