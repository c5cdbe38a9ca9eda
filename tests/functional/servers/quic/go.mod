module hotupgrade.io/tests/quic

go 1.27.0

require github.com/quic-go/quic-go v0.67.0

require (
	golang.org/x/crypto v0.62.0 // indirect
	golang.org/x/net v0.65.0 // indirect
	golang.org/x/sys v0.51.0 // indirect
)
