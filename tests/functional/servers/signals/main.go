// Command signals serves on an address until it gets one of the signals whose numbers it is given. It then writes that number to
// a file, as a program saves its data at its stop signal.
//
//	signals FILE PORT NUMBER...
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"syscall"
)

var version = "v1" // set by -ldflags "-X main.version=..."

func main() {
	stop := make(chan os.Signal, 1)
	for _, word := range os.Args[3:] {
		number, _ := strconv.Atoi(word)
		signal.Notify(stop, syscall.Signal(number))
	}
	http.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, version) })
	go func() { log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Args[2], nil)) }()
	if err := os.WriteFile(os.Args[1], fmt.Appendf(nil, "%d", <-stop), 0o600); err != nil {
		log.Fatal(err)
	}
}
