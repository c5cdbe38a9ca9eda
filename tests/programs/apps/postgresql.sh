#!/bin/sh -e
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  initdb --no-sync --no-locale --auth=trust --username=shop
  echo 'host all all all trust' >>"$PGDATA/pg_hba.conf"
  echo 'CREATE TABLE orders (id integer)' | postgres --single postgres
fi
exec postgres --config-file=postgresql.conf
