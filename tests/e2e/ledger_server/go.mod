module hotupgrade.io/tests/ledger

go 1.27.0
