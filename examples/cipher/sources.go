package main

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/blackboard"
)

// The levels of the board.
const (
	Texts = blackboard.Level[[]string]("text") // the problem
	Hints = blackboard.Level[hint]("hint")     // guesses at a letter or a word
	Keys  = blackboard.Level[key]("key")       // partial solutions; each rests on the one that it extends
)

// A hint says that some cipher letters stand for some plain ones.
type hint struct{ Cipher, Plain string }

// The keys of hints.
const byStatistics, byPerson = "statistics", "person"

const maxReadings = 50 // of one word, that the dictionary tries

type solver struct{ dictionary }

func newSolver(words []string) solver {
	s := solver{dictionary{}}
	for _, word := range words {
		s.dictionary[shapeOf(word)] = append(s.dictionary[shapeOf(word)], word)
	}
	return s
}

// config returns the sources, whose actions take at least pace, and when to stop.
func (s solver) config(pace time.Duration) blackboard.Config {
	sources := []blackboard.Source{
		{Name: "frequencies", On: Texts.On(blackboard.Posted), Act: hinting(0.6, frequentLetters)},
		{Name: "short words", On: Texts.On(blackboard.Posted), Act: hinting(0.7, s.shortWords)},
		{Name: "double letters", On: Texts.On(blackboard.Posted), Act: hinting(0.4, doubleLetters)},
		{Name: "adopt", On: Hints.On(blackboard.Posted), Rate: rateHint, Act: s.adopt, Touches: func(blackboard.Event) string { return "best key" }},
		{Name: "dictionary", On: Keys.On(blackboard.Posted), Rate: rateKey, Act: s.lookUp},
		{Name: "critic", On: Hints.On(blackboard.Posted), Rate: onceAdopted, Act: s.criticize},
		{Name: "prune", On: Keys.On(blackboard.Undermined), Act: prune},
		{Name: "focus", On: Keys.On(blackboard.Posted), Obsolete: needsNoFocus, Act: focus},
	}

	for i, source := range sources {
		sources[i].Act = func(ctx context.Context, tx *blackboard.Tx, e blackboard.Event) error {
			select {
			case <-time.After(pace):
				return source.Act(ctx, tx, e)
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
	}

	// A text with words that the dictionary lacks is never solved, and ends with the budget.
	return blackboard.Config{Sources: sources, Until: solved, MaxSteps: 500}
}

func solved(tx *blackboard.Tx) (bool, error) {
	_, ok, err := Keys.Best(tx, blackboard.MinBelief(1))
	return ok, err
}

// hinting returns an action that posts the hints of f, which has the likeliest first.
func hinting(belief float64, f func(text []string) []hint) func(context.Context, *blackboard.Tx, blackboard.Event) error {
	return func(_ context.Context, tx *blackboard.Tx, e blackboard.Event) error {
		text, _, err := Texts.Get(tx, e.ID)
		for i, h := range f(text.Value) {
			at := strings.Index(strings.Join(text.Value, " "), h.Cipher)
			Hints.Post(tx, blackboard.Hypothesis[hint]{
				Value: h, Key: byStatistics, Belief: belief / (1 + float64(i)/4),
				Place: blackboard.Span(float64(at), float64(at+len(h.Cipher)-1)), Support: []blackboard.ID{text.ID},
			})
		}
		return err
	}
}

// mostFrequent returns up to limit of the texts, each once, the most frequent first.
func mostFrequent(texts []string, limit int) []string {
	counts := map[string]int{}
	for _, text := range texts {
		counts[text]++
	}

	all := slices.SortedFunc(maps.Keys(counts), func(a, b string) int { return cmp.Or(counts[b]-counts[a], cmp.Compare(a, b)) })
	return all[:min(limit, len(all))]
}

// frequentLetters knows that e and t are the most frequent letters of English.
func frequentLetters(text []string) (hints []hint) {
	for _, letter := range mostFrequent(strings.Split(strings.Join(text, ""), ""), 2) {
		hints = append(hints, hint{letter, "e"}, hint{letter, "t"})
	}
	return hints
}

// shortWords knows that the most frequent short words of a text are those of the language.
func (s solver) shortWords(text []string) (hints []hint) {
	short := slices.DeleteFunc(slices.Clone(text), func(word string) bool { return len(word) > 3 })
	for _, word := range mostFrequent(short, 4) {
		for _, plain := range s.readings(noKey, word, 1) {
			hints = append(hints, hint{word, plain})
		}
	}
	return hints
}

// doubleLetters knows which letters English doubles most.
func doubleLetters(text []string) (hints []hint) {
	var doubled []string
	for _, word := range text {
		for i := 1; i < len(word); i++ {
			if word[i] == word[i-1] {
				doubled = append(doubled, word[i:i+1])
			}
		}
	}

	for _, letter := range mostFrequent(doubled, 2) {
		hints = append(hints, hint{letter, "l"}, hint{letter, "s"}, hint{letter, "e"})
	}
	return hints
}

func rateHint(tx *blackboard.Tx, e blackboard.Event) (float64, error) {
	h, _, err := Hints.Get(tx, e.ID)
	return 1.5 * h.Belief, err
}

// adopt adds a hint to the best key that allows it.
func (s solver) adopt(_ context.Context, tx *blackboard.Tx, e blackboard.Event) error {
	h, _, err := Hints.Get(tx, e.ID)
	if err != nil {
		return err
	}

	base, found, err := Keys.Best(tx, blackboard.MinBelief(0.5), blackboard.Where(func(k blackboard.Hypothesis[key]) bool {
		_, ok := k.Value.with(h.Value.Cipher, h.Value.Plain)
		return ok
	}))
	if !found {
		return err
	}

	k, _ := base.Value.with(h.Value.Cipher, h.Value.Plain)
	return s.postKey(tx, k, base.ID, h.ID)
}

// postKey posts a key, unless the board has it.
func (s solver) postKey(tx *blackboard.Tx, k key, support ...blackboard.ID) error {
	if _, known, err := Keys.Best(tx, blackboard.WithKey(string(k))); known || err != nil {
		return err
	}

	text, _, err := Texts.Best(tx)
	belief, _ := s.judge(k, text.Value)
	Keys.Post(tx, blackboard.Hypothesis[key]{Value: k, Key: string(k), Belief: belief, Support: support})
	return err
}

// rateKey prefers good keys, and those that agree with the person. Since it reads the person's
// hints, each new one has all offers of the dictionary rated again.
func rateKey(tx *blackboard.Tx, e blackboard.Event) (float64, error) {
	k, _, err := Keys.Get(tx, e.ID)
	if err != nil {
		return 0, err
	}

	guesses, err := Hints.Find(tx, blackboard.WithKey(byPerson))
	rating := k.Belief
	for _, g := range guesses {
		if k.Value.read(g.Value.Cipher) == g.Value.Plain {
			rating *= 1.1
		}
	}
	return rating, err
}

// lookUp extends a key by each reading of the word that has the fewest.
func (s solver) lookUp(_ context.Context, tx *blackboard.Tx, e blackboard.Event) error {
	text, _, err := Texts.Best(tx)
	k := key(e.Key)

	var word string
	var fewest []string
	for _, w := range text.Value {
		if r := s.readings(k, w, maxReadings); len(r) > 0 && strings.Contains(k.read(w), ".") && (word == "" || len(r) < len(fewest)) {
			word, fewest = w, r
		}
	}

	for i := 0; i < len(fewest) && err == nil; i++ {
		longer, _ := k.with(word, fewest[i])
		err = s.postKey(tx, longer, e.ID)
	}
	return err
}

// onceAdopted lets an offer wait until a key rests on its hint.
func onceAdopted(tx *blackboard.Tx, e blackboard.Event) (float64, error) {
	k, _, err := Keys.Best(tx, blackboard.SupportedBy(e.ID))
	return 1.2 * k.Belief, err
}

// criticize retracts a hint that by itself makes several words impossible.
func (s solver) criticize(_ context.Context, tx *blackboard.Tx, e blackboard.Event) error {
	h, _, err := Hints.Get(tx, e.ID)
	if err != nil {
		return err
	}

	text, _, err := Texts.Best(tx)
	k, _ := noKey.with(h.Value.Cipher, h.Value.Plain)
	_, anyway := s.judge(noKey, text.Value)
	if _, impossible := s.judge(k, text.Value); impossible > anyway+1 {
		tx.Retract(e.ID)
	}
	return err
}

// prune retracts a key that has lost its support. That undermines the keys that extend it.
func prune(_ context.Context, tx *blackboard.Tx, e blackboard.Event) error {
	tx.Retract(e.ID)
	return nil
}

// focus is control: once a key reads half of the text, statistics have little to add.
func focus(_ context.Context, tx *blackboard.Tx, _ blackboard.Event) error {
	blackboard.Strategies.Post(tx, blackboard.Hypothesis[blackboard.Strategy]{
		Value: blackboard.Strategy{Level: string(Hints), Key: byStatistics, Weight: 0.5}, Belief: 1,
	})
	return nil
}

func needsNoFocus(tx *blackboard.Tx, e blackboard.Event) (bool, error) {
	k, _, err := Keys.Get(tx, e.ID)
	if err != nil || k.Belief < 0.75 {
		return true, err
	}

	_, focused, err := blackboard.Strategies.Best(tx)
	return focused, err
}
