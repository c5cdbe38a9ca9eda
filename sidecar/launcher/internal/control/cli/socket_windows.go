package cli

const socketHelp = "`NAME`: the name of the launcher's command pipe; for a service, that of the service"

func defaultSocket(func(string) string) string { return "default" }
