module hotupgrade.io/tests/servers/peers

go 1.27.0
