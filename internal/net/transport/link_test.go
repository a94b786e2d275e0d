package transport

import "testing"

// Of an endpoint that was lost its link is kept, since it may come back, but no memory to
// send with.
func TestOut_KeepsNoBuffersForTheLost(t *testing.T) {
	o := &link{credit: make(chan struct{}, 1)}
	o.recycleBuffer(make([]byte, 0, 4096))
	if len(o.spare) != 1 {
		t.Fatal("a buffer is not used again")
	}
	o.endSession(1)
	o.recycleBuffer(make([]byte, 0, 4096))
	if len(o.spare) != 0 {
		t.Errorf("%d buffers are kept", len(o.spare))
	}
}
