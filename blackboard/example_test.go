package blackboard_test

import (
	"context"
	"fmt"
	"log"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/blackboard"
)

// A recognizer has heard rival words. One source joins words that follow each other, the most
// credible first, until a phrase covers all that was said.
func Example() {
	ctx := context.Background()
	n, err := distgear.Join(ctx, distgear.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	const Phrases = blackboard.Level[string]("phrase")
	type Phrase = blackboard.Hypothesis[string]

	extend := blackboard.Source{
		Name: "extend",
		On:   Phrases.On(blackboard.Posted),
		Rate: func(tx *blackboard.Tx, e blackboard.Event) (float64, error) {
			p, _, err := Phrases.Get(tx, e.ID)
			return p.Belief, err
		},
		Act: func(_ context.Context, tx *blackboard.Tx, e blackboard.Event) error {
			p, _, _ := Phrases.Get(tx, e.ID) // an error also fails the next read
			next, err := Phrases.Find(tx, blackboard.WithKey("word"), blackboard.Overlapping(blackboard.Point(p.Place[0].To+1)))
			for _, word := range next {
				Phrases.Post(tx, Phrase{
					Value: p.Value + " " + word.Value, Belief: p.Belief * word.Belief,
					Place: blackboard.Span(p.Place[0].From, word.Place[0].To), Support: []blackboard.ID{p.ID, word.ID},
				})
			}
			return err
		},
	}

	b := blackboard.New(n, "speech")
	err = b.Update(ctx, func(tx *blackboard.Tx) error {
		Phrases.Post(tx, Phrase{Key: "word", Value: "recognize", Belief: 0.8, Place: blackboard.Span(0, 5)})
		Phrases.Post(tx, Phrase{Key: "word", Value: "wreck a nice", Belief: 0.5, Place: blackboard.Span(0, 5)})
		Phrases.Post(tx, Phrase{Key: "word", Value: "speech", Belief: 0.7, Place: blackboard.Span(6, 9)})
		Phrases.Post(tx, Phrase{Key: "word", Value: "beach", Belief: 0.6, Place: blackboard.Span(6, 9)})
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}

	whole := func(tx *blackboard.Tx) (Phrase, bool, error) {
		return Phrases.Best(tx, blackboard.Where(func(p Phrase) bool { return p.Place[0] == blackboard.Interval{From: 0, To: 9} }))
	}
	status, err := b.Run(ctx, blackboard.Config{
		Sources: []blackboard.Source{extend},
		Until:   func(tx *blackboard.Tx) (bool, error) { _, found, err := whole(tx); return found, err },
	})
	if err != nil {
		log.Fatal(err)
	}

	var best Phrase
	if err := b.View(ctx, func(tx *blackboard.Tx) (err error) { best, _, err = whole(tx); return err }); err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s (%.2f), after %d step: %s\n", best.Value, best.Belief, status.Steps, status.Reason)
	// Output: recognize speech (0.56), after 1 step: the stop condition holds
}
