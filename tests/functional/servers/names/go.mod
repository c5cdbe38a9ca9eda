module hotupgrade.io/tests/servers/names

go 1.27.0
