package match

import (
	"strings"
	"testing"
)

func TestParse_Matches(t *testing.T) {
	const (
		job = `{"Kind":"render","frame":7,"name":"Ann Lee","code":"007","id":"12","big":9007199254740993,"max":18446744073709551615,` +
			`"at":"2026-03-04T05:06:07Z","day":"2026-03-04","place":{"x":1,"y":2},"tags":["a","b"],"ok":true,"first name":"a=b"}`
		fork = `["fork",3]`
	)
	for _, c := range []struct {
		entry     string
		hold, not []string
	}{
		{job, []string{
			``, `kind=render`, `KIND==render frame>=7`, `frame > 6  frame<8`, `frame<=7.0`, `name=Ann Lee ok=true`, `name^=An`, `name='Ann Lee' frame=7`,
			`code="007"`, `id="12"`, `id^=1`, `big=9007199254740993`, `max=18446744073709551615`, `day=2026-03-04`, `"first name"=a=b`,
			`at=2026-03-04T07:06:07+02:00`, `at>2026-03-04 06:06:06+01 frame=7`, `place.x=1 tags.1=b`, `place={"y": 2, "x": 1} tags=["a","b"]`,
			`missing=0 absent="" none=null`, `name>=""`,
			`{}`, `{"kind": "render", "frame >=": 7, "name^=": "Ann", "big": 9007199254740993}`, `{"at": "2026-03-04T07:06:07+02:00"}`,
			`{"at<": "2026-03-04 06:06:08+01", "at^=": "2026-03-04T05:06:07Z", "place.y": 2}`,
		}, []string{
			`kind=Render`, `frame>7`, `frame<7`, `frame="7"`, `id=12`, `big=9007199254740992`, `big>9007199254740993`, `name=Ann`, `name<""`,
			`at="2026-03-04T07:06:07+02:00"`, `place={"x":1}`, `missing=1`, `{"frame<": 7}`, `[]`,
		}},
		{`{"n":18446744073709551617,"x":0.10000000000000000001,"far":1e999999999}`,
			[]string{`n=18446744073709551617`, `n>18446744073709551616`, `x>0.1`, `far=10e999999998`, `{"far>": 1e308, "n<": 18446744073709551617.5}`},
			[]string{`n=18446744073709551618`, `n=1.8446744073709552e19`, `x=0.1`, `far<1e999999999`}},
		{fork, []string{`0=fork 1>=3`, `["fork", null]`, `[null, 3]`, `{"1<": 4}`}, []string{`["fork"]`, `["fork", 3, null]`, `1=4`}},
	} {
		for want, patterns := range map[bool][]string{true: c.hold, false: c.not} {
			for _, text := range patterns {
				if p, err := Parse(text); err != nil || p.Matches(c.entry) != want {
					t.Errorf("%s: want %v; %v", text, want, err)
				}
			}
		}
	}
}

func TestParse_Refuses(t *testing.T) {
	for text, want := range map[string]string{
		`frame`:                      "in a shell, put it in quotes",
		`kind=`:                      "the value is missing",
		`kind= frame=3`:              "the value is missing",
		`kind!=a`:                    "the operators are",
		`{"frame=>": 3}`:             "the operators are",
		`code=007`:                   "a number or a string",
		`price>1,5`:                  "a number or a string",
		`n=1e9999999999999999`:       "exponent",
		`at>2026-03-04T05:06:07`:     "a zone",
		`{"at>": "2026-03-04 5:06"}`: "a zone",
		`name="a`:                    "not valid JSON",
		`name='a`:                    "closing",
		`a..b=1`:                     "not the name of a field",
		`a>null`:                     "have an order",
		`{"a^=": 1}`:                 "a prefix is a string",
		`{"a": 1,}`:                  "line 1",
		strings.Repeat("a=1 ", 65):   "at most 64",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}
