package hub

import (
	"testing"

	"github.com/distgear/distgear/internal/config/rights"
	"github.com/distgear/distgear/internal/hub/pool"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/broker"
)

func TestPolicy_OnlyUploadersOffer(t *testing.T) {
	for may, want := range map[rights.Right]bool{rights.Join: false, rights.Join | rights.Operate: false, rights.Join | rights.Upload: true} {
		if err := checkClaim(rights.Identity{Name: "x", Rights: may}, pool.UploadClaim); (err == nil) != want {
			t.Errorf("%v: %v", may.Names(), err)
		}
	}

	p := &policy{prefix: "dg.test"}
	subject := pool.Subject(p.prefix)
	offer := (&pool.Request{From: 7, Offer: &pool.Offer{}}).Encode()
	beat := func(name string) []byte { return (&pool.Request{From: 7, Worker: &pool.Worker{Name: name}}).Encode() }
	for _, c := range []struct {
		what, claim, subject string
		message              []byte
		want                 bool
	}{
		{"an uploader's offer", pool.UploadClaim, subject, offer, true},
		{"a worker's beat", pool.WorkerClaim + "w", subject, beat("w"), true},
		{"a worker's offer", pool.WorkerClaim + "w", subject, offer, false},
		{"a node's offer", "node", subject, offer, false},
		{"a program's offer", "distgear.program/app", subject, offer, false},
		{"an offer as another identity", pool.UploadClaim, subject, pool.Sign(offer, "anna"), false},
		{"another uploader's offer", pool.UploadClaim, subject, (&pool.Request{From: 8, Offer: &pool.Offer{}}).Encode(), false},
		{"another worker's beat", pool.WorkerClaim + "w", subject, beat("v"), false},
		{"an answer to a worker", pool.UploadClaim, ledger.ProgramAnswerSubject(p.prefix, 7), offer, false},
	} {
		if err := p.CheckMessage(&broker.Sender{Name: c.claim, Life: 7}, c.subject, c.message); (err == nil) != c.want {
			t.Errorf("%s: %v", c.what, err)
		}
	}
}
