module github.com/distgear/distgear/bench/real

go 1.27.0

tool (
	github.com/evanw/esbuild/cmd/esbuild
	github.com/junegunn/fzf
	github.com/klauspost/compress/s2/cmd/s2c
	mvdan.cc/gofumpt
)

require (
	github.com/c-bata/goptuna v0.9.0
	github.com/consensys/gnark-crypto v0.22.0
	github.com/disintegration/imaging v1.6.2
	github.com/klauspost/compress v1.21.0
	github.com/klauspost/pgzip v1.3.1
	github.com/klauspost/reedsolomon v1.14.2
	github.com/lib/pq v1.12.3
	github.com/mjibson/go-dsp v0.0.0-20180508042940-11479a337f12
	github.com/pierrec/lz4/v4 v4.2.0
	github.com/schollz/progressbar/v3 v3.19.1
	golang.org/x/crypto v0.62.0
	golang.org/x/sync v0.25.0
	gonum.org/v1/gonum v0.18.0
	lukechampine.com/blake3 v1.5.3
)

require (
	github.com/bits-and-blooms/bitset v1.25.0 // indirect
	github.com/charlievieth/fastwalk v1.0.12 // indirect
	github.com/evanw/esbuild v0.28.2 // indirect
	github.com/gdamore/encoding v1.0.1 // indirect
	github.com/gdamore/tcell/v2 v2.8.1 // indirect
	github.com/junegunn/fzf v0.65.2 // indirect
	github.com/junegunn/go-shellwords v0.0.0-20250127100254-2aa3b3277741 // indirect
	github.com/klauspost/cpuid/v2 v2.3.0 // indirect
	github.com/lucasb-eyer/go-colorful v1.2.0 // indirect
	github.com/mattn/go-isatty v0.0.22 // indirect
	github.com/mattn/go-runewidth v0.0.16 // indirect
	github.com/mitchellh/colorstring v0.0.0-20190213212951-d06e56a500db // indirect
	github.com/rivo/uniseg v0.4.7 // indirect
	golang.org/x/image v0.39.0 // indirect
	golang.org/x/mod v0.43.0 // indirect
	golang.org/x/sys v0.51.0 // indirect
	golang.org/x/term v0.49.0 // indirect
	golang.org/x/text v0.45.0 // indirect
	golang.org/x/tools v0.53.0 // indirect
	mvdan.cc/gofumpt v0.12.0 // indirect
)
