package artifact

import (
	"bytes"
	"testing"
)

func TestHashYieldsBeforeEachChunk(t *testing.T) {
	const chunks = 5
	file := bytes.NewReader(make([]byte, chunks*chunkSize))
	yields := 0
	sum, err := sha256Of(chunkReader{file, func() { yields++ }})
	if want := "dae4d3dce1bb0a9414f61a65ee07622fa225ec01e6efe6df6e78f9ad5c58480d"; err != nil || sum != want {
		t.Errorf("sha256 is %s, %v; want %s", sum, err, want)
	}
	if yields != chunks+1 { // the last read returns io.EOF
		t.Errorf("yielded %d times, want %d", yields, chunks+1)
	}
}
