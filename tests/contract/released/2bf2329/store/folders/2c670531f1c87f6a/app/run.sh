VERSION=2 exec /bin/server :8080
