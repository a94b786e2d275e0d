package relay

// This file lets a process outlast an outage of its hub.
//
// A hub that returns still has the sessions, and gives each a whole lease again. So only the relay decides when to
// give up. Once the lease is over, the relay cannot know whether the hub is away or has expelled the process, and
// the process must do nothing. Its launcher sees to that: see launch.PatientLink.

import (
	"fmt"
	"time"
)

// slowAfter is how long the hub may take to confirm something before a copy counts as waiting.
const slowAfter = time.Second

// IsPatient reports whether the process may outlast its lease.
func (p *Process) IsPatient() bool { return p.patience > 0 }

// LeaseLeft returns for how long the hub will not count the process as lost. It is not positive while the
// process waits beyond its lease. A later confirmation makes it positive again.
func (p *Process) LeaseLeft() time.Duration {
	return time.Until(p.client.Load().Lease(p.session).Ends)
}

// EndPatience makes the process drop out at the end of its lease, or now if that is over.
func (p *Process) EndPatience() {
	p.patienceEnded.Store(true)
	p.client.Load().EndPatience()
}

// WhyNotReady returns why the answers of a copy would wait now, or "".
func (p *Process) WhyNotReady() string {
	if err := p.Err(); err != nil {
		return err.Error()
	}
	if reason := p.lackOfRoom(); reason != "" {
		return "it waits for space at its hub: " + reason
	}
	if !p.hub.Up() || p.LeaseLeft() <= 0 || p.client.Load().Unconfirmed() > slowAfter {
		return "it waits for its hub"
	}
	return ""
}

// AcceptsEarly reports whether a copy has waited for clients before it joined the others.
func (p *Process) AcceptsEarly() bool { return p.echoes.accepts.Load() }

// HasJoined reports whether a copy has joined the others.
func (p *Process) HasJoined() bool { return p.echoes.hasJoined() }

// watchLease tells the user when the process begins and ceases to wait beyond its lease.
func (p *Process) watchLease(cfg *Config) {
	subject := "the program"
	if p.isCopy {
		subject = "this copy"
	}

	for waited := false; ; {
		select {
		case <-time.After(max(p.LeaseLeft(), queryEvery)):
		case <-p.done:
			return
		}

		waits := p.LeaseLeft() <= 0
		switch {
		case p.Err() != nil || p.patienceEnded.Load():
			return
		case waits && !waited:
			cfg.Notify(fmt.Sprintf("the hub at %s does not respond, so %s pauses and waits for it, for up to %v", p.hubName, subject, p.patience))
		case !waits && waited:
			cfg.Notify("the hub responds again, and " + subject + " continues")
		}
		waited = waits
	}
}

// causeOfLoss returns why a session has ended after its lease.
func (p *Process) causeOfLoss() string {
	switch {
	case p.IsPatient() && p.client.Load().Loss().ByHub:
		return "the link was cut or this process was paused for longer than its lease, or the hub was restored from a backup or started without its directory"
	case p.IsPatient() && !p.patienceEnded.Load():
		return fmt.Sprintf("the hub has ended or the link was cut, and %v of patience have passed", p.patience)
	}
	return "the hub has ended, the link was cut, or this process was paused for too long"
}
