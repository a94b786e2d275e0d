package check

import (
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
)

func TestCopies_EmbeddedDriversUnderOtherNames(t *testing.T) {
	const text = `-- sqlite/sqlite.go --
package sqlite
import ("database/sql"; "database/sql/driver")
type Driver struct{ driver.Driver }
func init() { sql.Register("sqlite", &Driver{}) }
-- registered/main.go --
package main
import ("database/sql"; "sync/atomic"; "example/sqlite")
var hits atomic.Int64
func main() {
	sql.Register("mine", &sqlite.Driver{}) // want embedded-database: sqlite is an embedded database
	sql.Open("mine", "shop.db")
}
-- configured/main.go --
package main
import ("database/sql"; "os"; "sync/atomic"; _ "example/sqlite")
var hits atomic.Int64
func main() {
	sql.Open("postgres", "shop")
	sql.Open(os.Args[1], "shop.db") // want embedded-database: sqlite is an embedded database
}
`
	compareWithComments(t, txtar.Parse([]byte(text)), Options{Packages: []string{"./..."}, Copies: &Copies{Roots: []string{"main.hits"}}})
}
