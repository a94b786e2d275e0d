package placement

import "testing"

func TestParseFunction(t *testing.T) {
	for name, want := range map[string]Function{
		"main.worker":                       {Declared: "main.worker"},
		"main.func1":                        {Declared: "main.func1"},
		"main.main.func1":                   {Declared: "main.main", Literal: true},
		"main.main.func2.1":                 {Declared: "main.main", Literal: true},
		"main.main.func2.helper.3":          {Declared: "main.main", Literal: true},
		"main.main-range1":                  {Declared: "main.main"},
		"main.main-range1.1":                {Declared: "main.main", Literal: true},
		"main.main-range1.func1":            {Declared: "main.main", Literal: true},
		"main.main.gowrap1":                 {Declared: "main.main", Wrapper: true},
		"main.init.0.func1":                 {Declared: "main.init", Literal: true},
		"main.counter.run-fm":               {Declared: "main.counter.run"},
		"main.sum[...]":                     {Declared: "main.sum"},
		"a.org/my-pool.(*Pool[...]).run":    {Declared: "a.org/my-pool.(*Pool).run"},
		"gopkg.in/yaml%2ev3.Marshal.func12": {Declared: "gopkg.in/yaml.v3.Marshal", Literal: true},
	} {
		if got := ParseFunction(name); got != want {
			t.Errorf("ParseFunction(%q) = %+v, want %+v", name, got, want)
		}
	}
}
