module hotupgrade.io/tests/programs/forking

go 1.27.0
