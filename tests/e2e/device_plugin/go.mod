module deviceplugin

go 1.27.0
