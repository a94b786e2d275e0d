package drivers

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/outbox"
	"github.com/distgear/distgear/shared"
)

var onlyWrites = outbox.Config{NoForward: true}

// everywhere runs body with each kind of ledger.
func everywhere(t *testing.T, body func(t *testing.T, d *database, cfg distgear.Config)) {
	t.Parallel()
	ledgers := map[string]func(t *testing.T) distgear.Config{
		"alone":     func(*testing.T) distgear.Config { return distgear.Config{} },
		"in memory": func(*testing.T) distgear.Config { return distgear.Config{Serve: "127.0.0.1:0"} },
		"on disk":   onDisk,
		"three hubs": func(t *testing.T) distgear.Config {
			return distgear.Config{Hub: testcluster.Hubs(t, geartest.Hubs{Role: "hub", Disk: true}).URLs()}
		},
	}

	for name, config := range ledgers {
		t.Run(name, func(t *testing.T) {
			if name == "three hubs" {
				testkit.Long(t, "it waits for an election")
			}
			eachDriver(t, func(t *testing.T, d *database) { body(t, d, config(t)) })
		})
	}
}

func TestOutbox_CommitAndRollback(t *testing.T) {
	everywhere(t, func(t *testing.T, d *database, cfg distgear.Config) {
		ctx, s := t.Context(), newShop()
		n := s.join(t, cfg)
		box := open(t, outbox.Config{}, n, d.db)
		both := func(tx *transaction, order string) error {
			return errors.Join(errorOf(s.order.RaiseIn(ctx, tx, "run "+order)), errorOf(executor.SubmitIn(ctx, tx, jobs(n), s.ship, "task "+order)))
		}

		tx, err := d.begin(ctx, box)
		check(t, err)
		check(t, both(tx, "rolled back"))
		check(t, tx.rollback())

		large := strings.Repeat("x", 800_000)
		d.commit(t, box, func(tx *transaction) error {
			return errors.Join(both(tx, "first"), tx.exec("SAVEPOINT s"), both(tx, "taken back"), tx.exec("ROLLBACK TO s"), both(tx, large))
		})

		awaitEmpty(t, box)
		s.wantOnce(t, n, "run first", "task first", "run "+large[:36], "task "+large[:35])
	})
}

func TestOutbox_ManyForwarders(t *testing.T) {
	everywhere(t, func(t *testing.T, d *database, cfg distgear.Config) {
		s := newShop()
		n := s.join(t, cfg)
		var boxes []*outbox.Outbox
		for range 3 {
			boxes = append(boxes, open(t, outbox.Config{}, n, d.db))
		}

		// One transaction has more rows than a batch, and the others commit in any order.
		orders := make([]string, 660)
		for i := range orders {
			orders[i] = fmt.Sprint(i)
		}
		d.commit(t, boxes[0], func(tx *transaction) (err error) {
			for _, order := range orders[60:] {
				err = errors.Join(err, errorOf(executor.SubmitIn(t.Context(), tx, jobs(n), s.ship, order)))
			}
			return err
		})
		var producers sync.WaitGroup
		for i, box := range boxes {
			producers.Go(func() {
				for _, order := range orders[20*i : 20*i+20] {
					s.submit(t, d, box, n, order)
				}
			})
		}
		producers.Wait()

		awaitEmpty(t, boxes[0])
		s.wantOnce(t, n, orders...)
		if entries, err := shared.NewMap[string, any](n, "distgear:outboxes").Len(t.Context()); err != nil || entries > len(boxes) {
			t.Errorf("the ledger has %d entries for one table, %v", entries, err)
		}
	})
}

func TestOutbox_ForwarderStandsStill(t *testing.T) {
	t.Parallel()
	for _, at := range []moment{afterRead, beforeDelete} {
		t.Run(string(at), func(t *testing.T) {
			eachDriver(t, func(t *testing.T, d *database) {
				s := newShop()
				n := s.join(t, onDisk(t))
				producer := open(t, onlyWrites, n, d.db)

				frozen, thaw, wentOn := make(chan struct{}), make(chan struct{}), make(chan struct{})
				var stage atomic.Int32
				openWatched(t, n, d, func(m moment) error {
					if m == at && stage.CompareAndSwap(1, 2) {
						close(frozen)
						select {
						case <-thaw:
						case <-t.Context().Done():
						}
						stage.Store(3)
					} else if m == beforeRead && stage.CompareAndSwap(3, 4) {
						close(wentOn)
					}
					return nil
				})
				s.submit(t, d, producer, n, "warm") // so that the forwarder has the marks, and need not load them
				s.await(t, "warm")
				awaitEmpty(t, producer)

				stage.Store(1)
				id := s.submit(t, d, producer, n, "first")
				testkit.Receive(t, "the forwarder stands still", frozen)

				// Another forwarder takes over, and replaces the marks of that row.
				open(t, outbox.Config{}, n, d.db)
				s.awaitForgotten(t, n, "first", id)
				s.submit(t, d, producer, n, "second")
				awaitEmpty(t, producer)

				close(thaw)
				testkit.Receive(t, "the forwarder has ended its round", wentOn)
				s.submit(t, d, producer, n, "third")
				awaitEmpty(t, producer)
				s.wantOnce(t, n, "warm", "first", "second", "third")
			})
		})
	}
}

// acceptWithoutDelete has the ledger accept and forget the task of an order, whose row stays as after a kill.
func acceptWithoutDelete(t *testing.T, d *database, s *shop, n *distgear.Node, order string) {
	t.Helper()
	dying := openWatched(t, n, d, func(m moment) error {
		if m == beforeDelete {
			return errors.New("killed")
		}
		return nil
	})
	s.awaitForgotten(t, n, order, s.submit(t, d, dying, n, order))
	if err := dying.Close(t.Context()); err == nil {
		t.Fatal("Close has not reported the row that is left")
	}
}

func TestOutbox_ForwarderDiesBeforeTheDelete(t *testing.T) {
	eachDriver(t, func(t *testing.T, d *database) {
		s := newShop()
		n := s.join(t, onDisk(t))
		acceptWithoutDelete(t, d, s, n, "desk")

		awaitEmpty(t, open(t, outbox.Config{}, n, d.db))
		s.wantOnce(t, n, "desk")
	})
}

// The second row does not wait for the delete of the first, so the forwarder dies with two batches in the ledger.
func TestOutbox_DeleteTrailsBehind(t *testing.T) {
	eachDriver(t, func(t *testing.T, d *database) {
		s := newShop()
		n := s.join(t, onDisk(t))
		producer := open(t, onlyWrites, n, d.db)

		// Its transaction in SQLite has not written yet, and so holds up no producer.
		alive, kill := context.WithCancel(t.Context())
		defer kill()
		dying := openWatched(t, n, d, func(m moment) error {
			if m == beforeDelete {
				<-alive.Done()
			}
			return alive.Err()
		})
		first := s.submit(t, d, producer, n, "first")
		s.await(t, "first")
		s.awaitForgotten(t, n, "second", s.submit(t, d, producer, n, "second"))
		s.awaitForgotten(t, n, "first", first)
		s.submit(t, d, producer, n, "third")
		kill()
		if err := dying.Close(t.Context()); err == nil {
			t.Fatal("Close has not reported the rows that are left")
		}

		awaitEmpty(t, open(t, outbox.Config{}, n, d.db))
		s.wantOnce(t, n, "first", "second", "third")
	})
}

// The copy has the same key in its owner, and numbers its rows alike. A restored database does too.
func TestOutbox_CopyOfTheDatabase(t *testing.T) {
	eachDriver(t, func(t *testing.T, d *database) {
		s := newShop()
		n := s.join(t, onDisk(t))
		acceptWithoutDelete(t, d, s, n, "original")

		open(t, outbox.Config{Table: "copy", NoForward: true}, n, d.db)
		d.exec(t, "INSERT INTO copy_owner SELECT * FROM distgear_outbox_owner")
		copied := open(t, outbox.Config{Table: "copy"}, n, d.db)
		for _, order := range []string{"copy 1", "copy 2"} {
			s.submit(t, d, copied, n, order)
			awaitEmpty(t, copied)
		}

		awaitEmpty(t, open(t, outbox.Config{}, n, d.db))
		s.wantOnce(t, n, "original", "copy 1", "copy 2")
	})
}

func TestOutbox_LedgerIsRestored(t *testing.T) {
	eachDriver(t, func(t *testing.T, d *database) {
		s := newShop()
		n := s.join(t, onDisk(t))
		box := open(t, outbox.Config{}, n, d.db)
		s.submit(t, d, box, n, "before")
		awaitEmpty(t, box)

		d.exec(t, "UPDATE distgear_outbox_owner SET batch = batch + 5") // the ledger has forgotten those batches
		s.submit(t, d, box, n, "after")
		awaitHeld(t, box, n, "lacks the last 5 batches", 1)
		s.wantOnce(t, n, "before")

		check(t, box.TakeOver(t.Context()))
		awaitEmpty(t, box)
		s.wantOnce(t, n, "before", "after")
	})
}

// awaitHeld waits until the forwarder and doctor report a problem, while so many rows wait.
func awaitHeld(t *testing.T, box *outbox.Outbox, n *distgear.Node, problem string, waiting int) {
	t.Helper()
	awaitStatus(t, box, "the rows wait", func(s outbox.Status) bool { return strings.Contains(s.Problem, problem) && s.Waiting == waiting })
	awaitFinding(t, n, problem)
}

func awaitFinding(t *testing.T, n *distgear.Node, text string) {
	t.Helper()
	testkit.Eventually(t, "doctor reports it", func() bool {
		h, err := shared.Doctor(t.Context(), n)
		return err == nil && slices.ContainsFunc(h.Findings, func(f shared.Finding) bool { return strings.Contains(f.What, text) })
	})
}

func TestOutbox_DatabaseIsRestored(t *testing.T) {
	eachDriver(t, func(t *testing.T, d *database) {
		s := newShop()
		n := s.join(t, onDisk(t))
		producer := open(t, onlyWrites, n, d.db)
		check(t, producer.TakeOver(t.Context()))
		id := s.submit(t, d, producer, n, "in the backup")
		d.exec(t, "CREATE TABLE backup AS SELECT * FROM distgear_outbox")

		// After further batches, the ledger has no marks of that row.
		first := open(t, outbox.Config{}, n, d.db)
		s.awaitForgotten(t, n, "in the backup", id)
		for _, order := range []string{"a", "b", "c"} {
			s.submit(t, d, first, n, order)
			awaitEmpty(t, first)
		}
		check(t, first.Close(t.Context()))

		d.exec(t, "UPDATE distgear_outbox_owner SET batch = 0")
		d.exec(t, "INSERT INTO distgear_outbox (level, written, nonce, executor, name, id, work) SELECT level, written, nonce, executor, name, id, work FROM backup")

		box := open(t, outbox.Config{}, n, d.db)
		awaitHeld(t, box, n, "may have accepted the waiting rows", 1)
		d.exec(t, "DELETE FROM distgear_outbox")

		// Without waiting rows, nothing can run twice.
		awaitStatus(t, box, "the problem is over", func(s outbox.Status) bool { return s.Problem == "" })
		s.submit(t, d, box, n, "after")
		awaitEmpty(t, box)
		s.wantOnce(t, n, "in the backup", "a", "b", "c", "after")
	})
}

func TestOutbox_RowOfANewerRelease(t *testing.T) {
	eachDriver(t, func(t *testing.T, d *database) {
		s := newShop()
		n := s.join(t, onDisk(t))
		producer := open(t, onlyWrites, n, d.db)
		s.submit(t, d, producer, n, "newer")
		d.exec(t, "UPDATE distgear_outbox SET level = level + 1, written = written - 60000")
		s.submit(t, d, producer, n, "later")

		box := open(t, outbox.Config{}, n, d.db)
		s.await(t, "later")
		awaitStatus(t, box, "the newer row waits", func(s outbox.Status) bool { return s.Waiting == 1 && s.Oldest >= time.Minute })
		s.wantOnce(t, n, "later")

		// To the forwarder, the row now commits after one with a higher number.
		d.exec(t, "UPDATE distgear_outbox SET level = level - 1")
		awaitEmpty(t, box)
		s.wantOnce(t, n, "later", "newer")
	})
}

func TestOutbox_RefusedRows(t *testing.T) {
	everywhere(t, func(t *testing.T, d *database, cfg distgear.Config) {
		ctx, s := t.Context(), newShop()
		n := s.join(t, cfg)
		producer := open(t, onlyWrites, n, d.db)
		s.submit(t, d, producer, n, "damaged")
		d.exec(t, "UPDATE distgear_outbox SET work = substr(work, 1, 9)")

		unhandled := &distgear.Event[int, int]{Name: "unhandled", Durable: true}
		later := executor.Delay(time.Hour)
		other := &distgear.Action[string, int]{Name: "other", Do: s.ship.Do}
		d.commit(t, producer, func(tx *transaction) error {
			return errors.Join(
				errorOf(unhandled.RaiseIn(ctx, tx, 1, distgear.ID("run"))),
				errorOf(unhandled.RaiseIn(ctx, tx, 1, distgear.ID("run"))),
				errorOf(unhandled.RaiseIn(ctx, tx, 2, distgear.ID("run"))),
				errorOf(executor.SubmitIn(ctx, tx, jobs(n), other, "", executor.ID("task"), later)),
				errorOf(executor.SubmitIn(ctx, tx, jobs(n), s.ship, "retried", executor.ID("task"))),
				errorOf(executor.SubmitIn(ctx, tx, jobs(n), s.ship, "behind")))
		})

		box := open(t, outbox.Config{}, n, d.db)
		s.await(t, "behind")
		refused, err := box.Refused(ctx)
		check(t, err)
		if len(refused) != 3 || refused[1].ID != "run" || refused[1].Executor != "" || !strings.Contains(refused[1].Reason, "another input") ||
			refused[2].Executor != "jobs" || refused[2].Name != "ship" {
			t.Fatalf("refused: %+v", refused)
		}

		awaitFindings(t, n, "parked", "has 3 refused rows", 1)

		check(t, box.Discard(ctx, refused[0].Row))
		if err := box.Retry(ctx, refused[0].Row); !errors.Is(err, distgear.ErrInvalid) {
			t.Errorf("retrying a discarded row: %v", err)
		}

		first, err := executor.Find[int](ctx, jobs(n), "task")
		check(t, err)
		first.Cancel()
		s.awaitForgotten(t, n, "behind", "task")
		check(t, box.Retry(ctx, refused[2].Row))
		s.await(t, "retried")
		awaitStatus(t, box, "one row stays refused", func(s outbox.Status) bool { return s.Refused == 1 && s.Waiting == 0 })
	})
}

func TestOutbox_FullExecutor(t *testing.T) {
	everywhere(t, func(t *testing.T, d *database, cfg distgear.Config) {
		ctx, s := t.Context(), newShop()
		n := s.join(t, cfg)
		small := executor.Config{Durable: true, Capacity: 200, Refuse: true}.New(n, "small")
		check(t, small.Pause(ctx, ""))
		work(small, s.ship)
		check(t, errorOf(executor.Submit(ctx, small, s.ship, "0"))) // the ledger has the capacity now

		box := open(t, outbox.Config{}, n, d.db)
		orders := []string{"0", "behind"}
		d.commit(t, box, func(tx *transaction) (err error) {
			for i := 1; i < 750; i++ {
				orders = append(orders, fmt.Sprint(i))
				err = errors.Join(err, errorOf(executor.SubmitIn(ctx, tx, small, s.ship, fmt.Sprint(i))))
			}
			return err
		})
		s.submit(t, d, box, n, "behind")

		s.await(t, "behind")
		awaitStatus(t, box, "rows wait for room", func(s outbox.Status) bool { return s.Waiting == 550 && strings.Contains(s.Problem, "no capacity") })
		check(t, small.Resume(ctx))
		awaitStatus(t, box, "all is well", func(s outbox.Status) bool { return s == outbox.Status{} })
		testkit.Eventually(t, "all are shipped", func() bool { return len(s.counts()) == len(orders) })
		s.wantOnce(t, n, orders...)
	})
}

func TestOutbox_TimesCountFromTheWrite(t *testing.T) {
	everywhere(t, func(t *testing.T, d *database, cfg distgear.Config) {
		ctx, s := t.Context(), newShop()
		n := s.join(t, cfg)
		producer := open(t, onlyWrites, n, d.db)
		late := s.submit(t, d, producer, n, "late", executor.Deadline(time.Now().Add(time.Hour)), executor.Retain(time.Hour))
		s.submit(t, d, producer, n, "due", executor.Delay(time.Hour))
		s.submit(t, d, producer, n, "not due", executor.Delay(3*time.Hour))
		d.commit(t, producer, func(tx *transaction) error {
			return errorOf(s.order.RaiseIn(ctx, tx, "due run", distgear.Delay(time.Hour)))
		})
		d.exec(t, "UPDATE distgear_outbox SET written = written - 2 * 3600000")

		open(t, outbox.Config{}, n, d.db)
		s.await(t, "due")
		s.await(t, "due run")
		f, err := executor.Find[int](ctx, jobs(n), late)
		check(t, err)
		if _, err := f.Wait(ctx); !errors.Is(err, distgear.ErrQueueTimeout) || len(s.counts()) != 2 {
			t.Errorf("the task whose deadline has passed: %v; shipped %v", err, s.counts())
		}
	})
}

func TestOutbox_HubAndDatabaseAreAway(t *testing.T) {
	eachDriver(t, func(t *testing.T, d *database) {
		cfg := hub.Config{Listen: testkit.FreeAddrs(t, 1)[0], Dir: t.TempDir(), TTL: testkit.TTL}
		h, err := hub.Start(t.Context(), cfg)
		check(t, err)
		t.Cleanup(func() { h.Close() })

		s := newShop()
		n := s.join(t, distgear.Config{Hub: h.URL()})
		var down atomic.Bool
		box := openWatched(t, n, d, func(moment) error {
			if down.Load() {
				return errors.New("the database is down")
			}
			return nil
		})
		s.submit(t, d, box, n, "before")
		awaitEmpty(t, box)

		down.Store(true)
		awaitStatus(t, box, "the problem shows", func(s outbox.Status) bool { return strings.Contains(s.Problem, "is down") })
		h.Close()
		s.submit(t, d, box, n, "meanwhile")
		down.Store(false)

		h, err = hub.Start(t.Context(), cfg)
		check(t, err)
		awaitStatus(t, box, "all is well", func(s outbox.Status) bool { return s == outbox.Status{} })
		s.wantOnce(t, n, "before", "meanwhile")
	})
}

func TestOutbox_LeaveForwards(t *testing.T) {
	eachDriver(t, func(t *testing.T, d *database) {
		h, err := hub.Start(t.Context(), hub.Config{Listen: "127.0.0.1:0", Dir: t.TempDir(), TTL: testkit.TTL})
		check(t, err)
		t.Cleanup(h.Close)
		s := newShop()
		worker, n := s.join(t, distgear.Config{Hub: h.URL()}), testcluster.Join(t, distgear.Config{Hub: h.URL()})

		producer := open(t, onlyWrites, n, d.db)
		_, err = outbox.Config{Poll: time.Hour}.Open(t.Context(), n, d.db)
		check(t, err)
		s.submit(t, d, producer, n, "desk")
		check(t, n.Leave(t.Context()))

		s.wantOnce(t, worker, "desk")
		if _, err := outbox.Open(t.Context(), n, d.db); !errors.Is(err, distgear.ErrLeft) {
			t.Errorf("opening an outbox on a node that has left: %v", err)
		}
	})
}

func TestOutbox_LedgerInMemoryIsLost(t *testing.T) {
	t.Parallel()
	for name, cfg := range map[string]distgear.Config{"alone": {}, "hub": {Serve: "127.0.0.1:0"}} {
		t.Run(name, func(t *testing.T) {
			eachDriver(t, func(t *testing.T, d *database) {
				ctx, s := t.Context(), newShop()
				first := s.join(t, cfg)
				box := open(t, outbox.Config{}, first, d.db)
				s.submit(t, d, box, first, "task", executor.Delay(time.Hour))
				d.commit(t, box, func(tx *transaction) error {
					return errorOf(s.order.RaiseIn(ctx, tx, "run", distgear.Delay(time.Hour)))
				})
				s.submit(t, d, box, first, "ended")
				s.await(t, "ended")
				awaitStatus(t, box, "two rows are kept", func(s outbox.Status) bool { return s.Accepted == 2 && s.Waiting == 0 })
				check(t, nodeapi.IgnoreDropped(first.Leave(ctx))) // the rows keep that work

				d.exec(t, "UPDATE distgear_outbox SET written = written - 2 * 3600000")
				if cfg.Serve != "" { // only a process that is alone knows that its ledger ends with it
					d.exec(t, "UPDATE distgear_outbox_owner SET lease = 1")
				}
				second := s.join(t, cfg)
				awaitEmpty(t, open(t, outbox.Config{}, second, d.db))
				s.wantOnce(t, second, "ended", "task", "run")
			})
		})
	}
}

func TestOutbox_BelongsToOneLedger(t *testing.T) {
	eachDriver(t, func(t *testing.T, d *database) {
		ctx, s := t.Context(), newShop()
		first := s.join(t, onDisk(t))
		box := open(t, outbox.Config{}, first, d.db)
		s.submit(t, d, box, first, "first")
		awaitEmpty(t, box)
		check(t, box.Close(ctx))

		staging := testcluster.Join(t, distgear.Config{Cluster: "staging"})
		if _, err := outbox.Open(ctx, staging, d.db); !errors.Is(err, distgear.ErrInvalid) || !strings.Contains(err.Error(), "Config.Table") {
			t.Errorf("opening the table of another cluster: %v", err)
		}

		// A process that is alone has the same name for its cluster, and another ledger.
		laptop := newShop()
		alone := laptop.join(t, distgear.Config{})
		stranger := open(t, outbox.Config{}, alone, d.db)
		s.submit(t, d, box, first, "second")
		handOver := "DELETE FROM distgear_outbox_owner"
		if d.driver != sqlite { // the operator's session may have another search_path
			handOver = "DELETE FROM " + d.value(t, "SELECT current_schema()") + ".distgear_outbox_owner"
		}
		awaitStatus(t, stranger, "the stranger leaves the row alone", func(s outbox.Status) bool {
			return s.Waiting == 1 && strings.Contains(s.Problem, handOver)
		})

		d.exec(t, handOver)
		awaitEmpty(t, stranger)
		s.wantOnce(t, first, "first")
		laptop.wantOnce(t, alone, "second")

		// Its ledger is in memory, and keeps the table by a lease.
		check(t, stranger.Close(ctx))
		d.exec(t, "UPDATE distgear_outbox_owner SET lease = lease + 3600000")
		awaitStatus(t, open(t, outbox.Config{}, first, d.db), "the lease is heeded", func(s outbox.Status) bool { return strings.Contains(s.Problem, "another process") })
	})
}

func TestOutbox_HubHasANewDirectory(t *testing.T) {
	eachDriver(t, func(t *testing.T, d *database) {
		ctx, s := t.Context(), newShop()
		yesterday := s.join(t, onDisk(t))
		check(t, open(t, onlyWrites, yesterday, d.db).TakeOver(ctx))
		check(t, yesterday.Leave(ctx))

		n := s.join(t, onDisk(t))
		box := open(t, outbox.Config{}, n, d.db)
		s.submit(t, d, box, n, "waiting")
		d.exec(t, "UPDATE distgear_outbox SET written = written - 60000")
		awaitFindings(t, n, "backlog", "call Outbox.TakeOver", 1)

		check(t, box.TakeOver(ctx))
		s.await(t, "waiting")
		awaitFindings(t, n, "backlog", "outbox", 0)
		check(t, box.Close(ctx))

		// Unlike a deleted owner, a second call leaves the marks in force.
		acceptWithoutDelete(t, d, s, n, "marked")
		check(t, box.TakeOver(ctx))
		awaitEmpty(t, open(t, outbox.Config{}, n, d.db))
		s.wantOnce(t, n, "waiting", "marked")
	})
}

// awaitFindings waits until doctor has so many findings with a code and a text.
func awaitFindings(t *testing.T, n *distgear.Node, code, text string, want int) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprintf("doctor has %d findings with %q", want, text), func() bool {
		h, err := shared.Doctor(t.Context(), n)
		check(t, err)
		isOther := func(f shared.Finding) bool { return f.Code != code || !strings.Contains(f.What, text) }
		return len(slices.DeleteFunc(h.Findings, isOther)) == want
	})
}

func TestOutbox_Schema(t *testing.T) {
	eachDriver(t, func(t *testing.T, d *database) {
		cfg, dialect := outbox.Config{Table: "migrated"}, outbox.PostgreSQL
		if d.driver == sqlite {
			dialect = outbox.SQLite
		}
		schema, err := cfg.Schema(dialect)
		check(t, err)
		d.exec(t, schema)
		d.exec(t, "SELECT count(*) FROM migrated, migrated_owner")

		// Processes that start together may all create the tables.
		n := testcluster.Join(t, distgear.Config{})
		var opening sync.WaitGroup
		for range 4 {
			opening.Go(func() {
				if _, err := onlyWrites.Open(t.Context(), n, d.db); err != nil {
					t.Error(err)
				}
			})
		}
		opening.Wait()
	})
}

func TestOutbox_Invalid(t *testing.T) {
	t.Parallel()
	ctx, n := t.Context(), testcluster.Join(t, distgear.Config{})
	db, err := sql.Open(sqlite, filepath.Join(t.TempDir(), "impatient.db"))
	check(t, err)
	defer db.Close()

	inMemory, err := sql.Open(sqlite, "file::memory:?_pragma=busy_timeout(10000)")
	check(t, err)
	defer inMemory.Close()

	bad := outbox.Config{Table: "x; DROP TABLE orders", Poll: -1}
	for want, err := range map[string]error{
		"Table":           errorOf(bad.Open(ctx, n, db)),
		"Poll":            errorOf(bad.Open(ctx, n, db)),
		"database is nil": errorOf(outbox.Open(ctx, n, nil)),
		"dialect":         errorOf(outbox.Config{}.Schema("MySQL")),
		"busy_timeout":    errorOf(outbox.Open(ctx, n, db)),
		"in memory":       errorOf(outbox.Open(ctx, n, inMemory)),
	} {
		if !errors.Is(err, distgear.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want ErrInvalid with %q", err, want)
		}
	}
}

func TestOutbox_SQLiteMustSync(t *testing.T) {
	t.Parallel()
	ctx, s := t.Context(), newShop()
	n := testcluster.Join(t, distgear.Config{Handlers: []distgear.Handler{s.ship, s.order}})
	open := func(file, mode, synchronous string) *sql.DB {
		db, err := sql.Open(sqlite, "file:"+file+"?_pragma=journal_mode("+mode+")&_pragma=synchronous("+synchronous+")")
		check(t, err)
		t.Cleanup(func() { db.Close() })
		db.SetMaxOpenConns(1)
		return db
	}
	isRefusal := func(err error) bool {
		return errors.Is(err, distgear.ErrInvalid) && strings.Contains(err.Error(), "synchronous(FULL)")
	}

	for setting, want := range map[[2]string]bool{
		{"WAL", "OFF"}: false, {"WAL", "NORMAL"}: false, {"DELETE", "FULL"}: false,
		{"WAL", "FULL"}: true, {"TRUNCATE", "FULL"}: true, {"DELETE", "EXTRA"}: true, {"MEMORY", "OFF"}: true,
	} {
		file := filepath.Join(t.TempDir(), "shop.db")
		if setting[0] == "MEMORY" {
			file = ":memory:"
		}
		db := open(file, setting[0], setting[1])
		box, err := onlyWrites.Open(ctx, n, db)
		if want && err != nil || !want && !isRefusal(err) {
			t.Errorf("Open with %v: %v", setting, err)
		}
		if err != nil {
			continue
		}

		// The setting of one connection may change after Open.
		d, raise := &database{db: db}, func(tx *transaction) error { return errorOf(s.order.RaiseIn(ctx, tx, "desk")) }
		d.commit(t, box, raise)
		d.exec(t, "PRAGMA synchronous = NORMAL")
		tx, err := d.begin(ctx, box)
		check(t, err)
		if err := raise(tx); isRefusal(err) == (file == ":memory:") {
			t.Errorf("a raise with NORMAL, after Open with %v: %v", setting, err)
		}
		check(t, tx.rollback())
	}
}

func TestOutbox_InABubble(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		db, err := sql.Open(sqlite, ":memory:")
		check(t, err)
		t.Cleanup(func() { db.Close() })
		db.SetMaxOpenConns(1)

		s, d := newShop(), &database{db: db}
		n := network.Join(distgear.Config{Serve: "127.0.0.1:0", Handlers: []distgear.Handler{s.ship, s.order}})
		box, err := outbox.Open(context.Background(), n, db)
		check(t, err)
		time.Sleep(10 * time.Second) // the forwarder looks seldom by now

		began := time.Now()
		d.commit(t, box, func(tx *transaction) error { return errorOf(s.order.RaiseIn(t.Context(), tx, "desk")) })
		time.Sleep(20 * time.Millisecond)
		if s.counts()["desk"] != 1 {
			t.Errorf("the order is not shipped %v after its commit", time.Since(began))
		}
	})
}

func TestOutbox_ComparesValuesAndKeys(t *testing.T) {
	everywhere(t, func(t *testing.T, d *database, cfg distgear.Config) {
		type before struct{ A int }
		type after struct{ A, B int }
		ctx, s := t.Context(), newShop()
		n := s.join(t, cfg)
		producer := open(t, onlyWrites, n, d.db)

		oldEvent, newEvent := &distgear.Event[before, int]{Name: "unhandled", Durable: true}, &distgear.Event[after, int]{Name: "unhandled", Durable: true}
		d.commit(t, producer, func(tx *transaction) error {
			return errors.Join(
				errorOf(oldEvent.RaiseIn(ctx, tx, before{A: 1}, distgear.ID("run"))),
				errorOf(newEvent.RaiseIn(ctx, tx, after{A: 1}, distgear.ID("run"))),
				errorOf(oldEvent.RaiseIn(ctx, tx, before{A: 1}, distgear.ID("keyed"), distgear.Key("ann"))),
				errorOf(oldEvent.RaiseIn(ctx, tx, before{A: 1}, distgear.ID("keyed"), distgear.Key("bob"))),
				errorOf(executor.SubmitIn(ctx, tx, jobs(n), s.ship, "", executor.ID("task"), executor.Key("ann"), executor.Delay(time.Hour))),
				errorOf(executor.SubmitIn(ctx, tx, jobs(n), s.ship, "", executor.ID("task"), executor.Key("bob"))),
				errorOf(executor.SubmitIn(ctx, tx, jobs(n), s.ship, "behind")))
		})

		box := open(t, outbox.Config{}, n, d.db)
		s.await(t, "behind")
		refused, err := box.Refused(ctx)
		check(t, err)
		if len(refused) != 2 || refused[0].ID != "keyed" || refused[1].ID != "task" {
			t.Fatalf("refused: %+v", refused)
		}
	})
}
