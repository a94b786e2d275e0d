package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/smtp"
	"net/textproto"
	"strings"
)

// mailboxesKind has the monitor remember all the mails of a step, so that it can be a room that replays.
func mailboxesKind() kind {
	return kind{
		launch:   launch{port: 9000, env: []string{"INBUCKET_WEB_MONITORHISTORY=1000", "INBUCKET_LOGLEVEL=warn"}, greeting: httpGreeting},
		newModel: newMailboxes,
	}
}

// mailboxes models Inbucket, with SMTP, POP3, its API and its monitor: an accepted mail stays until it is deleted,
// monitors hear each mail once, and a monitor that has gone holds nobody up. Mails expire too slowly to be judged.
type mailboxes struct{ *trial }

func newMailboxes(t *trial) model {
	m := mailboxes{t}
	return model{story: m.keepMail, spans: []span{m.monitor}}
}

// classifyMail tells a refusal from a broken connection.
func (m mailboxes) classifyMail(what string, err error) error {
	if _, refused := errors.AsType[*textproto.Error](err); refused {
		return fmt.Errorf("%s answers %w", what, err)
	}
	return m.classify(what, err)
}

func (m mailboxes) deliver(address, subject string, boxes ...string) error {
	conn, err := m.dialPort(address, "2500")
	if err != nil {
		return err
	}
	defer conn.Close()

	client, err := smtp.NewClient(conn, "inbucket")
	if err == nil {
		err = writeMail(client, subject, boxes)
	}
	if err != nil {
		return m.classifyMail("SMTP at "+address, err)
	}
	m.answered.Add(1)
	client.Quit()
	return nil
}

func writeMail(client *smtp.Client, subject string, boxes []string) error {
	if err := client.Mail("judge@example.com"); err != nil {
		return err
	}
	for _, box := range boxes {
		if err := client.Rcpt(box + "@example.com"); err != nil {
			return err
		}
	}
	text, err := client.Data()
	if err != nil {
		return err
	}
	fmt.Fprintf(text, "From: judge@example.com\nSubject: %s\n\nHello.\n", subject)
	return text.Close()
}

func (m mailboxes) keepMail() error {
	box, subject := m.name("box"), m.name("subject")
	path := "/api/v1/mailbox/" + box
	c := m.watch("the mailbox "+box, "", func() (string, error) {
		var mails []struct{ Subject string }
		err := m.expectJSON(&mails, http.StatusOK, "GET "+path, "")
		var subjects []string
		for _, mail := range mails {
			subjects = append(subjects, mail.Subject)
		}
		return strings.Join(subjects, ", "), err
	})

	if err := c.change(subject, func() error { return m.deliver(m.next(), subject, box) }); err != nil {
		return err
	}
	if err := m.checkByPOP3(box); err != nil || rand.IntN(2) == 0 {
		return err
	}
	return c.change("", func() error {
		_, err := m.expect(http.StatusOK, "DELETE "+path, "")
		return err
	})
}

// checkByPOP3 demands that the mailbox has one mail.
func (m mailboxes) checkByPOP3(box string) error {
	conn, err := m.dialPort(m.next(), "1100")
	if err != nil {
		return err
	}
	session := textproto.NewConn(conn)
	defer session.Close()

	session.PrintfLine("USER %s\r\nPASS any\r\nSTAT\r\nQUIT", box)
	for _, want := range []string{"+OK", "+OK", "+OK", "+OK 1 "} {
		line, err := session.ReadLine()
		if err != nil {
			return m.classify("POP3", err)
		}
		if !strings.HasPrefix(line, want) {
			return fmt.Errorf("POP3 answers %q for %s, which has one mail", line, box)
		}
	}
	return nil
}

func (m mailboxes) watchBox(name, address, box string) (*member, error) {
	watcher, err := m.joinBySocket(name, address+"/api/v1/monitor/messages/"+box, nil)
	if err == nil {
		watcher.send = func(text string) error { return m.deliver(address, text, box) }
	}
	return watcher, err
}

// monitor has clients talk by mails to one mailbox, which they all watch.
func (m mailboxes) monitor() (func() error, error) {
	box := m.name("room")
	r := &room{trial: m.trial, talk: 1, replays: true}
	r.join = func(name, address string) (*member, error) { return m.watchBox(name, address, box) }

	after, err := r.span()
	return flow{after, func() error { return m.checkNoGhost(box) }}.run, err
}

// checkNoGhost sends more mails than a monitor's queue holds. One that nobody reads would block all others.
func (m mailboxes) checkNoGhost(box string) error {
	var recipients []string
	for i := range 110 {
		recipients = append(recipients, fmt.Sprint(box, "+", i))
	}
	if err := m.deliver(m.next(), "flood", recipients...); err != nil {
		return err
	}

	watcher, err := m.watchBox("the monitor after a flood", m.next(), m.name("box"))
	if err != nil {
		return err
	}
	if err := watcher.send("afterwards"); err != nil {
		return err
	}
	if _, err := m.awaitLine(watcher, "afterwards"); err != nil {
		return err
	}
	_, err = m.expect(http.StatusOK, "DELETE /api/v1/mailbox/"+box, "")
	return err
}
