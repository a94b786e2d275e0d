package shared_test

import (
	"fmt"

	"github.com/distgear/distgear/shared"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func ExampleAtomically() {
	ctx, n, leave := nodeAlone()
	defer leave()
	accounts, orders, sold := shared.NewMap[string, int](n, "accounts"), shared.NewQueue[string](n, "orders", 0), shared.NewCounter(n, "sold")

	const price = 30
	go func() { check(accounts.Store(ctx, "ann", 100)) }()

	err := shared.Atomically(ctx, n, func(tx *shared.Tx) error {
		balance, _, err := accounts.In(tx).Load("ann")
		if err != nil {
			return err
		}
		if balance < price {
			return tx.Wait() // until the balance changes
		}

		accounts.In(tx).Store("ann", balance-price)
		orders.In(tx).Put("a book for ann")
		sold.In(tx).Add(1)
		return nil
	})
	check(err)

	fmt.Println(accounts.Load(ctx, "ann"))
	fmt.Println(orders.Take(ctx))
	// Output:
	// 70 true <nil>
	// a book for ann <nil>
}

func ExampleCommit() {
	ctx, n, leave := nodeAlone()
	defer leave()
	accounts := shared.NewMap[string, int](n, "accounts")
	check(accounts.Store(ctx, "ann", 100))

	for range 2 {
		balance, revision, err := accounts.LoadLatest(ctx, "ann")
		check(err)

		err = shared.Commit(ctx, n,
			accounts.IfRevision("ann", revision),
			accounts.ThenStore("ann", balance-10),
			accounts.IfRevision("bob", 0), // he has no account yet
			accounts.ThenStore("bob", 10))
		fmt.Println(err)
	}
	// Output:
	// <nil>
	// shared: conflict: key "bob" of "accounts" is not as the transaction expected; nothing was changed
}
