module hotupgrade.io/tests/selfstarting

go 1.27.0

require github.com/cloudflare/tableflip v1.2.3
