package demo

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/record"
)

func (d *demo) phaseStartWorkers(ctx context.Context) error {
	d.screen.heading(0, "A hub and three workers", "The hub is in this process; w1, w2 and w3 are separate processes.")
	return d.startNodes(ctx, workers[:]...)
}

func (d *demo) phaseDeploy(ctx context.Context) error {
	d.screen.heading(1, "A deploy over three nodes", "Three concurrent fetches, a join that waits for them, a start on any node.")
	f, err := d.deploy.Raise(ctx, d.node, deployment{Release: "v1"})
	rec, out, err := showRaised(ctx, d, f, err)
	if err != nil {
		return err
	}

	ev, err := d.collectEvidence("v1", rec)
	if err != nil {
		return err
	}
	d.reportChecks(checkDeploy(ev, out))
	return nil
}

func (d *demo) phaseRollback(ctx context.Context) error {
	before, err := readFiles(d.root)
	if err != nil {
		return err
	}

	d.screen.heading(2, "The last step fails", "The same plan, but start finds its port taken. What was done is undone, last first.")
	f, err := d.deploy.Raise(ctx, d.node, deployment{Release: "v2", Broken: true})
	rec, _, err := showRaised(ctx, d, f, err)
	if err != nil {
		return err
	}

	ev, err := d.collectEvidence("v2", rec)
	if err != nil {
		return err
	}
	d.screen.note("undone in this order: " + ev.undoOrder())
	d.reportChecks(checkRollback(ev, before))
	return nil
}

// phaseKillWorker kills a worker while two runs have a step on it.
func (d *demo) phaseKillWorker(ctx context.Context) error {
	d.screen.heading(3, "kill -9 of a worker under two runs", "index may run again, anywhere: it moves. migrate may not: it is undone, once its node is back.")

	// Start the idempotent step. The node that gets it is the victim.
	index, err := d.index.Raise(ctx, d.node, "v3")
	if err != nil {
		return err
	}
	type end struct {
		rec record.Run
		err error
	}
	indexNode := make(chan cluster.NodeName, 1)
	indexed, migrated := make(chan end, 1), make(chan end, 1)
	go func() {
		rec, err := d.showRun(ctx, index.ID(), func(rec record.Run) {
			f := evidence{rec: rec}
			if s := f.step("index"); s.State == "running" && s.Node != "" {
				select {
				case indexNode <- s.Node:
				default:
				}
			}
		})
		indexed <- end{rec, err}
	}()

	var victim cluster.NodeName
	select {
	case victim = <-indexNode:
	case e := <-indexed:
		return fmt.Errorf("index ended before its node was killed: %w", errors.Join(e.err, errors.New(string(e.rec.State)+" "+e.rec.Error)))
	}

	// Start the non-idempotent step on the same node.
	other := workers[0]
	if other == victim {
		other = workers[1]
	}
	before, err := d.roster.wait(ctx, victim, isReady)
	if err != nil {
		return err
	}
	migrate, err := d.migrate.Raise(ctx, d.node, migration{Release: "v4", Reserve: other, Migrate: victim})
	if err != nil {
		return err
	}
	go func() {
		rec, err := d.showRun(ctx, migrate.ID(), nil)
		migrated <- end{rec, err}
	}()
	if err := d.waitForStep(ctx, "v4.migrate"); err != nil {
		return err
	}

	// Kill the victim. The idempotent step finishes on another node.
	if err := d.fleet.kill(victim); err != nil {
		return err
	}
	d.screen.note(fmt.Sprintf("kill -9 %s: both runs have a step on it", victim))
	atDeath, err := readFiles(d.root)
	if err != nil {
		return err
	}
	lost, err := d.roster.wait(ctx, victim, func(m cluster.Member) bool { return m.State == cluster.Lost || m.Incarnation > before.Incarnation })
	if err != nil {
		return err
	}
	indexEnd := <-indexed
	if indexEnd.err != nil {
		return indexEnd.err
	}

	// Restart the victim, so that the other step can be undone there.
	d.screen.note("starting " + string(victim) + " again")
	if err := d.fleet.start(ctx, victim); err != nil {
		return err
	}
	after, err := d.roster.wait(ctx, victim, func(m cluster.Member) bool { return isReady(m) && m.Incarnation > before.Incarnation })
	if err != nil {
		return err
	}
	migrateEnd := <-migrated
	if migrateEnd.err != nil {
		return migrateEnd.err
	}

	ev, err := d.collectEvidence("v3", indexEnd.rec)
	if err != nil {
		return err
	}
	d.reportChecks(checkMoved(ev, victim))
	if ev, err = d.collectEvidence("v4", migrateEnd.rec); err != nil {
		return err
	}
	d.reportChecks(checkUnknown(ev, victim, atDeath))
	d.reportChecks(checkReturn(before, lost, after))
	return nil
}

// waitForStep waits until the workers' journal shows that a step has begun, and then long enough
// for the user to see it.
func (d *demo) waitForStep(ctx context.Context, step string) error {
	for {
		es, err := readJournal(d.root)
		if err != nil {
			return err
		}
		for _, e := range es {
			if e.Step == step {
				return sleep(ctx, 300*time.Millisecond)
			}
		}

		if err := sleep(ctx, 10*time.Millisecond); err != nil {
			return fmt.Errorf("%s does not begin: %w", step, err)
		}
	}
}

func (d *demo) phaseRedeploy(ctx context.Context) error {
	d.screen.heading(4, "The node is back", "The first plan again: the new process takes its part.")
	f, err := d.deploy.Raise(ctx, d.node, deployment{Release: "v5"})
	rec, out, err := showRaised(ctx, d, f, err)
	if err != nil {
		return err
	}

	ev, err := d.collectEvidence("v5", rec)
	if err != nil {
		return err
	}
	d.reportChecks(checkDeploy(ev, out))
	return nil
}
