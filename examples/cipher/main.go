// Cipher breaks a substitution cipher on a blackboard. No source can do it alone: letter
// frequencies, short words and double letters only give hints, some of them wrong, and the
// dictionary finds its way much sooner from a good hint. So does a person's.
//
//	cipher                               one process; in a terminal it shows the board at work
//	cipher -text 'any words of yours'    enciphers these, forgets the key, and breaks it
//
//	distgear hub &                       many processes, with DISTGEAR_HUB=nats://127.0.0.1:4222
//	cipher -work -pace 1s &              as many as you like; kill any of them
//	cipher -pace 1s
//	distgear boards show cipher --watch
//
// While it works, type a guess such as q=e or xqz=the, and Enter.
//
// The dictionary, words.txt, has the words that occur at least three times in Newton's Opticks
// (1730, public domain; src/testdata of the Go distribution), the most frequent first. For modern
// texts give another with -words.
package main

import (
	"bufio"
	"context"
	_ "embed"
	"errors"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/blackboard"
)

//go:embed words.txt
var opticks string

const message = "when a beam of white light passes through a glass prism it is divided into many colours " +
	"and every one of them will keep its own degree though we should reflect or refract it again"

type options struct {
	board, text, words string
	work, live         bool
	pace               time.Duration
}

func main() {
	var o options
	if info, err := os.Stdout.Stat(); err == nil && info.Mode()&os.ModeCharDevice != 0 {
		o.live, o.pace = true, 400*time.Millisecond
	}
	flag.StringVar(&o.board, "board", "cipher", "the name of the board")
	flag.StringVar(&o.text, "text", message, "the text to encipher and break")
	flag.StringVar(&o.words, "words", "", "a `file` with the dictionary, the most frequent words first")
	flag.BoolVar(&o.work, "work", false, "only work on the board of another process, until interrupted")
	flag.DurationVar(&o.pace, "pace", o.pace, "let each action take so long, to watch it")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, &o)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, o *options) (err error) {
	words := []byte(opticks)
	if o.words != "" {
		if words, err = os.ReadFile(o.words); err != nil {
			return err
		}
	}
	cfg := newSolver(wordsOf(string(words))).config(o.pace)

	n, err := distgear.Join(ctx, distgear.Config{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.Leave(context.WithoutCancel(ctx))) }()

	b := blackboard.New(n, o.board)
	if o.work {
		fmt.Println("works as", n.Name(), "until it is interrupted")
		if err := b.Serve(ctx, cfg); ctx.Err() == nil {
			return err
		}
		return nil
	}

	if err := pose(ctx, b, encipher(wordsOf(o.text))); err != nil {
		return err
	}
	go readGuesses(ctx, b, o.live) // until the process ends: reading standard input cannot be interrupted

	var showing sync.WaitGroup
	ended := make(chan struct{})
	if o.live {
		showing.Go(func() { showLive(ctx, b, ended) })
	}
	_, err = b.Run(ctx, cfg)
	close(ended)
	showing.Wait()
	if err != nil {
		return err
	}

	_, plain, err := bestReading(ctx, b)
	fmt.Println(plain)
	return err
}

func wordsOf(text string) []string {
	return regexp.MustCompile("[a-z]+").FindAllString(strings.ToLower(text), -1)
}

// encipher always uses the same key, so that a second run finds its own problem on the board.
func encipher(words []string) []string {
	var secret []byte
	for _, i := range rand.New(rand.NewPCG(17, 30)).Perm(26) {
		secret = append(secret, byte('a'+i))
	}
	return strings.Fields(key(secret).read(strings.Join(words, " ")))
}

// pose puts the problem on the board, unless an earlier run has.
func pose(ctx context.Context, b *blackboard.Board, words []string) error {
	if len(words) == 0 {
		return errors.New("the text has no words")
	}

	return b.Update(ctx, func(tx *blackboard.Tx) error {
		text, posed, err := Texts.Best(tx)
		if posed && strings.Join(text.Value, " ") != strings.Join(words, " ") {
			return errors.New("the board has another text: name a new one with -board")
		}
		if !posed {
			id := Texts.Post(tx, blackboard.Hypothesis[[]string]{Value: words, Belief: 1})
			Keys.Post(tx, blackboard.Hypothesis[key]{Value: noKey, Key: string(noKey), Belief: 0.5, Support: []blackboard.ID{id}})
		}
		return err
	})
}

// readGuesses is the person as a source of knowledge.
func readGuesses(ctx context.Context, b *blackboard.Board, live bool) {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		answer := "noted"
		if err := guess(ctx, b, lines.Text()); err != nil {
			answer = err.Error()
		}
		if live {
			prompt(answer)
		} else {
			log.Print(answer)
		}
	}
}

func guess(ctx context.Context, b *blackboard.Board, line string) error {
	sides := wordsOf(line)
	if len(sides) != 2 {
		return errors.New("a guess looks like q=e or xqz=the")
	}
	if _, ok := noKey.with(sides[0], sides[1]); !ok {
		return fmt.Errorf("no key turns %s into %s", sides[0], sides[1])
	}

	return b.Update(ctx, func(tx *blackboard.Tx) error {
		Hints.Post(tx, blackboard.Hypothesis[hint]{Value: hint{sides[0], sides[1]}, Key: byPerson, Belief: 1})
		return nil
	})
}

// bestReading returns the text, and what the best key makes of it.
func bestReading(ctx context.Context, b *blackboard.Board) (cipher, plain string, err error) {
	err = b.View(ctx, func(tx *blackboard.Tx) error {
		text, _, err := Texts.Best(tx)
		if err != nil {
			return err
		}

		best, ok, err := Keys.Best(tx)
		if ok {
			cipher = strings.Join(text.Value, " ")
			plain = best.Value.read(cipher)
		}
		return err
	})
	return cipher, plain, err
}
