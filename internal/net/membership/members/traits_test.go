package members

import (
	"testing"
	"time"
)

func TestTraits_TellReleasesFromStrangers(t *testing.T) {
	mail := Traits{Program: "shop", Package: "shop/mail", Type: "Mail", Shape: "[text to]"}
	text := Traits{Program: "shop", Shape: "string"}

	for _, c := range []struct {
		name                      string
		first, second             Traits
		besideFirst, besideSecond string // another handler of each member; empty: none
		refused                   bool
	}{
		{"a field is added", mail, Traits{"shop", "shop/mail", "Mail", "[cc text to]"}, "", "", false},
		{"the type is renamed", mail, Traits{"shop", "shop/mail", "Letter", "[text to]"}, "order", "", false},
		{"both", mail, Traits{"shop", "shop/mail", "Letter", "[cc text to]"}, "order", "order", false},
		{"the module is renamed", mail, Traits{"store", "store/mail", "Mail", "[text to]"}, "order", "order", false},
		{"the module is renamed, and a field is added", mail, Traits{"store", "store/mail", "Mail", "[cc text to]"}, "", "", false},
		{"the handler moves to another service", mail, Traits{"mailer", "mailer/send", "Mail", "[text to]"}, "order", "bounce", false},
		{"the binary of a plain handler is renamed", text, Traits{Program: "store", Shape: "string"}, "order", "", false},

		{"another team in one binary", mail, Traits{"shop", "shop/mail", "Alarm", "[severity text to]"}, "order", "", true},
		{"another team's only handler", mail, Traits{"ops", "ops/page", "Alarm", "[severity text to]"}, "", "", true},
		{"another team's type of the same name", mail, Traits{"ops", "ops/page", "Mail", "[pager]"}, "order", "page", true},
		{"another team's plain handler", text, Traits{Program: "ops", Shape: "string"}, "order", "page", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			now := time.Unix(1000, 0)
			m := New(Config{TTL: time.Second}, now)
			join := func(name string, life uint64, traits Traits, beside string) error {
				kinds := []string{"notify", traits.Kind("notify")}
				if beside != "" {
					kinds = append(kinds, beside, traits.Kind(beside))
				}
				_, _, err := m.Join(now, Request{Name: name, Life: life, Kinds: kinds})
				return err
			}

			if err := join("first", 1, c.first, c.besideFirst); err != nil {
				t.Fatal(err)
			}
			if err := join("second", 2, c.second, c.besideSecond); (err != nil) != c.refused {
				t.Errorf("the second member's error: %v; want a refusal: %v", err, c.refused)
			}
		})
	}
}
