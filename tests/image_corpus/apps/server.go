package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"path/filepath"
)

func main() {
	self, _ := os.Executable()
	fmt.Println("started code-1")
	log.Fatal(http.ListenAndServe(":8080", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "code-1 ", os.Getenv("RELEASE"), " ", os.WriteFile("tmp/written", []byte("written"), 0o644))
		for _, name := range []string{filepath.Dir(self) + "/page.txt", "setting.txt", "/etc/release", "tmp/written"} {
			content, err := os.ReadFile(name)
			fmt.Fprint(w, " ", string(content), " ", err)
		}
	})))
}
