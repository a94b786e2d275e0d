package drivers

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/outbox"
)

var (
	kills = flag.Int("kills", testkit.Sized(8, 64), "how many processes TestKills kills, for each driver")
	hubs  = flag.Int("hubs", 1, "how many hubs TestKills has: 1 or 3")
)

// The moments of a producer, and those at which the test itself kills.
const (
	beforeCommit moment = "before-commit"
	duringCommit moment = "during-commit"
	afterCommit  moment = "after-commit"
	duringAccept moment = "during-accept"
	anyTime      moment = "any-time"
	hubAccepts   moment = "hub-accepts"
)

// TestKills kills producers, forwarders and hubs around the commit. Each victim is a process that produces and
// forwards, and begins with what the earlier ones have left.
func TestKills(t *testing.T) {
	eachDriver(t, func(t *testing.T, d *database) {
		cluster := testcluster.Hubs(t, geartest.Hubs{Role: "hub", Count: *hubs, Disk: true})
		s := newShop()
		n := s.join(t, distgear.Config{Hub: cluster.URLs()})
		open(t, onlyWrites, n, d.db)
		d.exec(t, "CREATE TABLE orders (id TEXT PRIMARY KEY)")

		random := mathrand.New(mathrand.NewPCG(testkit.Seed(t), 0))
		moments := []moment{beforeCommit, duringCommit, afterCommit, afterRead, duringAccept, beforeDelete, hubAccepts, anyTime}
		for i := range *kills {
			at := moments[i%len(moments)]
			victim := geartest.Start(t, geartest.Child{Role: "victim", Args: []string{cluster.URLs(), d.driver, d.address, string(at)}})

			switch at {
			case hubAccepts:
				writer := cluster.Writer()
				victim.Say("report")
				victim.Line("read")
				testkit.Elapse(time.Duration(random.Int64N(int64(2 * time.Millisecond))))
				cluster.Kill(writer)
				cluster.Start(writer)

				victim.Say("report") // its forwarder must get over the loss by itself
				victim.Line("read")
				victim.Kill()
			case anyTime:
				testkit.Elapse(time.Duration(random.Int64N(int64(30 * time.Millisecond))))
				victim.Kill()
			default:
				if err := victim.Wait(); err == nil || err.Error() == "exit status 1" {
					t.Fatalf("the victim has ended by itself: %v", err)
				}
			}
		}

		last := open(t, outbox.Config{}, n, d.db)
		awaitEmpty(t, last)
		check(t, last.Close(t.Context()))
		orders := committedOrders(t, d)
		s.wantOnce(t, n, orders...)
		t.Logf("%d kills, %d of them of hubs; %d orders were committed", *kills, (*kills+1)/len(moments), len(orders))
		if len(orders) == 0 {
			t.Error("no order was committed")
		}
	})
}

func committedOrders(t *testing.T, d *database) (orders []string) {
	rows, err := d.db.QueryContext(t.Context(), "SELECT id FROM orders")
	check(t, err)
	defer rows.Close()
	for rows.Next() {
		var order string
		check(t, rows.Scan(&order))
		orders = append(orders, order)
	}
	check(t, rows.Err())
	return orders
}

// A victim kills its own process when it passes its moment for the second or third time.
type victim struct {
	at     moment
	left   atomic.Int32
	report atomic.Bool // the test waits for the next afterRead
}

func (v *victim) pass(m moment) error {
	if m == afterRead && v.report.Swap(false) {
		fmt.Println("read")
	}

	racing := m == beforeCommit && v.at == duringCommit || m == afterRead && v.at == duringAccept
	if m != v.at && !racing || v.left.Add(-1) != 0 {
		return nil
	}

	self, err := os.FindProcess(os.Getpid())
	if err != nil {
		return err
	}
	if racing {
		time.AfterFunc(mathrand.N(time.Millisecond), func() { self.Kill() })
		return nil
	}
	return self.Kill()
}

// victimRole places orders, and forwards them. Its arguments are the hubs, the driver, the address and the moment.
func victimRole(ctx context.Context, args []string) error {
	v := &victim{at: moment(args[3])}
	v.left.Store(2 + mathrand.Int32N(2))
	n, err := distgear.Join(ctx, distgear.Config{Hub: args[0]})
	if err != nil {
		return err
	}
	d, err := connect(args[1], args[2])
	if err != nil {
		return err
	}

	geartest.Ready()
	go func() {
		for word := ""; errorOf(fmt.Scanln(&word)) == nil; {
			v.report.Store(true)
		}
	}()
	box, err := outbox.Open(ctx, n, d.watched(v.pass))
	if err != nil {
		return err
	}

	failures := make(chan error, 1) // the first failure ends the process
	s := newShop()
	for range 2 {
		go func() {
			for placed := 0; ; placed++ {
				if err := v.placeOrder(ctx, d, box, n, s); err != nil {
					failures <- err
					return
				}
				testkit.Elapse(time.Duration(min(placed, 20)) * time.Millisecond) // so that a hub's absence leaves no large backlog
			}
		}()
	}
	return <-failures
}

// placeOrder stores an order with a run or a task that ships it. It rolls a quarter of the orders back.
func (v *victim) placeOrder(ctx context.Context, d *database, box *outbox.Outbox, n *distgear.Node, s *shop) error {
	tx, err := d.begin(ctx, box)
	if err != nil {
		return err
	}

	order := rand.Text()
	err = tx.exec("INSERT INTO orders VALUES ('" + order + "')")
	if mathrand.N(2) == 0 {
		err = errors.Join(err, errorOf(s.order.RaiseIn(ctx, tx, order)))
	} else {
		err = errors.Join(err, errorOf(executor.SubmitIn(ctx, tx, jobs(n), s.ship, order)))
	}
	if err != nil || mathrand.N(4) == 0 {
		return errors.Join(err, tx.rollback())
	}
	return errors.Join(v.pass(beforeCommit), tx.commit(), v.pass(afterCommit))
}
