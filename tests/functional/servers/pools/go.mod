module hotupgrade.io/tests/servers/pools

go 1.27.0
