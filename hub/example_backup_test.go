package hub_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/distgear/distgear/hub"
)

// A backup of a running hub becomes the directory of a new one.
func ExampleBackup() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "hub")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	backup, restored := filepath.Join(dir, "backup"), filepath.Join(dir, "restored")

	h, err := hub.Start(ctx, hub.Config{Listen: "127.0.0.1:0", Dir: filepath.Join(dir, "data")})
	if err != nil {
		log.Fatal(err)
	}
	defer h.Close()

	fmt.Println("backup:", hub.Backup(ctx, backup, hub.BackupConfig{URLs: h.URL()}))
	_, err = hub.Restore(ctx, backup, restored, hub.RestoreConfig{})
	fmt.Println("restore:", err)
	// Output:
	// backup: <nil>
	// restore: <nil>
}
