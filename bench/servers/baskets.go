package main

import (
	"net/http"
	"slices"
	"strconv"
)

const masterToken = "master"

// baskets models Request Baskets: a collected request stays and is counted once, a name is given to one owner,
// and a basket keeps its token and its response until it is deleted. The server makes the basket "standing" at each
// start, which must not replace the one in the state.
type baskets struct {
	*trial
	collected tally
}

func newBaskets(t *trial) model {
	b := &baskets{trial: t}
	return model{story: b.collect, spans: []span{b.ownBasket, afterwards(b.checkTotal)}}
}

func (b *baskets) collect() error {
	body := b.name("request") + "-end"
	c := b.watch("the number of copies of "+body, "0", func() (string, error) {
		var found struct{ Requests []struct{} }
		err := b.expectJSON(&found, http.StatusOK, "GET /api/baskets/standing/requests?in=body&q="+body, "", "Authorization", masterToken)
		return strconv.Itoa(len(found.Requests)), err
	})
	return c.change("1", func() error {
		return b.collected.count(func() error {
			_, err := b.expect(http.StatusOK, "POST /standing", body)
			return err
		})
	})
}

func (b *baskets) checkTotal() error {
	var page struct {
		Total int64 `json:"total_count"`
	}
	err := b.expectJSON(&page, http.StatusOK, "GET /api/baskets/standing/requests", "", "Authorization", masterToken)
	if err != nil {
		return err
	}
	return b.collected.check("a basket", page.Total)
}

// ownBasket makes and deletes a basket while no story runs, since the server reads its map of baskets without a lock.
func (b *baskets) ownBasket() (func() error, error) {
	name := b.name("basket")
	path := "/api/baskets/" + name

	var owner struct{ Token string }
	if err := b.expectJSON(&owner, http.StatusCreated, "POST "+path, ""); err != nil {
		return nil, err
	}
	if _, err := b.expect(http.StatusNoContent, "PUT "+path+"/responses/GET", `{"status":418}`, "Authorization", owner.Token); err != nil {
		return nil, err
	}

	expect := func(status int, request, token string) func() error {
		return func() error {
			_, err := b.expect(status, request, "", "Authorization", token)
			return err
		}
	}
	inUse := flow{
		expect(http.StatusTeapot, "GET /"+name, ""),
		expect(http.StatusConflict, "POST "+path, ""),
		expect(http.StatusOK, "GET "+path, owner.Token),
		expect(http.StatusUnauthorized, "GET "+path, "stranger"),
	}
	deleted := flow{expect(http.StatusNoContent, "DELETE "+path, owner.Token), expect(http.StatusNotFound, "GET /"+name, "")}
	return slices.Concat(inUse, deleted).run, inUse.run()
}
