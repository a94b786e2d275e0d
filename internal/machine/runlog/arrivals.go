package runlog

import "github.com/distgear/distgear/internal/base/binenc"

// From proto.LevelStrict on, the ledger dates each signal, so that every owner judges alike whether it was late. The
// dates travel and are stored beside the signals, where nodes of release 0.5.0 do not look.

// tagArrivals is the tag of the dates in the extensions of a run and of its lease.
const tagArrivals = 110

// DateLatestSignal records that the ledger has accepted the latest signal now, in ms, and returns that signal.
func (r *Run) DateLatestSignal(now int64) Signal {
	s := &r.extra.signals[len(r.extra.signals)-1]
	s.At, s.AfterCancel = now, r.flags&cancelled != 0
	return *s
}

// AppendArrivals appends the dates of the signals that have one.
func AppendArrivals(b []byte, signals ...Signal) []byte {
	for _, s := range signals {
		if s.At != 0 {
			b = binenc.AppendBool(appendNumbers(b, s.Number, uint64(s.At)), s.AfterCancel)
		}
	}
	return b
}

// ReadArrivals gives signals the dates that AppendArrivals has written for the same list.
func ReadArrivals(b []byte, signals []Signal) {
	x := binenc.NewReader(b)
	for i := 0; hasMore(&x); {
		number, at, afterCancel := x.Uvarint(), x.Int(), x.Bool()
		for i < len(signals) && signals[i].Number != number {
			i++
		}
		if i < len(signals) {
			signals[i].At, signals[i].AfterCancel = at, afterCancel
		}
	}
}

func (r *Run) appendArrivalsField(extension []byte) []byte {
	if arrivals := AppendArrivals(nil, r.Signals()...); arrivals != nil {
		return binenc.AppendField(extension, tagArrivals, arrivals)
	}
	return extension
}

func arrivalsField(extension []byte) []byte {
	arrivals, _ := binenc.Field(extension, tagArrivals)
	return arrivals
}
