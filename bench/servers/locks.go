package main

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

// locks models ldlm: a lock has one holder, until that unlocks it, loses its connection, or exceeds its timeout.
type locks struct {
	*trial
	keys uniqueSet
}

func newLocks(t *trial) model {
	l := &locks{trial: t}
	return model{story: l.handOver, spans: []span{l.holdAcrossFault, l.letExpire}}
}

// A lockSession is one connection, to which the server ties the locks that it grants.
type lockSession struct {
	*locks
	conn    *http.ClientConn
	address string
}

func (l *locks) connect(address string) (*lockSession, error) {
	ctx, cancel := context.WithTimeout(context.Background(), l.patience)
	defer cancel()
	conn, err := l.grpc[0].NewClientConn(ctx, "http", address)
	if err != nil {
		return nil, l.classify(address, err)
	}
	l.atEnd(func() { conn.Close() })
	return &lockSession{l, conn, address}, nil
}

func (s *lockSession) isBroken() bool { return s.conn.Err() != nil }

// lock calls Lock or TryLock, and returns the key, or "" if the lock is held.
func (s *lockSession) lock(method, name string, options ...protoMessage) (key string, err error) {
	response, err := s.callGRPCAt(s.conn, s.address, "ldlm.LDLM/"+method, append(options, textField(1, name))...)
	if err == nil && response.field(4) != nil {
		err = fmt.Errorf("%s of %s answers %q", method, name, response.field(4).text(2))
	}
	if err != nil || !response.isTrue(1) {
		return "", err
	}
	return response.text(3), s.keys.add("the key", response.text(3))
}

// mustLock is like lock, but a lock that is held is an error.
func (s *lockSession) mustLock(method, name string, options ...protoMessage) (key string, err error) {
	key, err = s.lock(method, name, options...)
	if err == nil && key == "" {
		err = fmt.Errorf("%s does not get %s, which should be free", method, name)
	}
	return key, err
}

func (s *lockSession) unlock(name, key string) error {
	response, err := s.callGRPCAt(s.conn, s.address, "ldlm.LDLM/Unlock", textField(1, name), textField(2, key))
	if err == nil && !response.isTrue(1) {
		return fmt.Errorf("the holder of %s cannot unlock it: %q", name, response.field(3).text(2))
	}
	return err
}

// handOver passes a lock from one session to another that waits for it.
func (l *locks) handOver() error {
	holder, err := atNextCopy(l.trial, l.connect)
	if err != nil {
		return err
	}
	defer holder.conn.Close()
	rival, err := atNextCopy(l.trial, l.connect)
	if err != nil {
		return err
	}
	defer rival.conn.Close()

	name := l.name("lock")
	key, err := holder.mustLock("TryLock", name)
	if err != nil {
		return err
	}
	stolen, err := rival.lock("TryLock", name)
	if err == nil && stolen != "" {
		err = fmt.Errorf("%s has two holders", name)
	}
	if err != nil {
		return l.blameBreak(err, holder.isBroken)
	}

	err = worst(atOnce(2, func(i int) error {
		if i == 0 {
			return holder.unlock(name, key)
		}
		_, err := rival.mustLock("Lock", name)
		return err
	}))

	// A server that shuts down ends the waits with an error, and then closes the connections.
	return l.blameBreak(err, func() bool { return holder.isBroken() || rival.isBroken() })
}

// holdAcrossFault takes a lock at each copy. It must be held for as long as its connection lasts, and no longer.
func (l *locks) holdAcrossFault() (func() error, error) {
	var checks flow
	for _, address := range l.addresses {
		holder, err := l.connect(address)
		if err != nil {
			return nil, err
		}
		name := l.name("held")
		if _, err := holder.mustLock("TryLock", name); err != nil {
			return nil, err
		}
		checks = append(checks, func() error { return l.checkHeldUntilHangUp(holder, name) })
	}
	return checks.run, nil
}

func (l *locks) checkHeldUntilHangUp(holder *lockSession, name string) error {
	rival, err := l.connect(l.next())
	if err != nil {
		return err
	}
	stolen, err := rival.lock("TryLock", name)
	switch {
	case err != nil:
		return err
	case stolen != "" && l.hasFault && l.await(holder.isBroken):
		return nil
	case stolen != "":
		return fmt.Errorf("%s has two holders", name)
	}

	holder.conn.Close()
	if _, err := rival.mustLock("Lock", name); err != nil {
		return fmt.Errorf("the holder of %s has gone: %w", name, err)
	}
	return nil
}

// letExpire takes a lock with a timeout, and never unlocks it.
func (l *locks) letExpire() (func() error, error) {
	const timeoutField, timeout = 100, time.Second
	holder, err := l.connect(l.next())
	if err != nil {
		return nil, err
	}
	name, began := l.name("expiring"), time.Now()
	_, err = holder.mustLock("TryLock", name, intField(timeoutField, int64(timeout.Seconds())))

	return func() error {
		rival, err := l.connect(l.next())
		if err != nil {
			return err
		}
		if _, err := rival.mustLock("Lock", name); err != nil {
			return fmt.Errorf("%s should expire: %w", name, err)
		}
		if age := time.Since(began); age < timeout && (!l.hasFault || !l.await(holder.isBroken)) {
			return fmt.Errorf("%s expires after %v, and not %v", name, age, timeout)
		}
		return nil
	}, err
}
