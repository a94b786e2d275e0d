package codec

import "sync"

// Pair caches the codecs of an input type and a result type. The zero value is ready for Get. A Pair
// must not be copied.
type Pair[In, Out any] struct {
	In     Of[In]
	Out    Of[Out]
	Copies bool // both types can be passed without encoding

	once sync.Once
}

// Get fills in the fields on its first call, and returns p.
func (p *Pair[In, Out]) Get() *Pair[In, Out] {
	p.once.Do(func() {
		p.In, p.Out = For[In](), For[Out]()
		p.Copies = p.In.Copies() && p.Out.Copies()
	})
	return p
}
