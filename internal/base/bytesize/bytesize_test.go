package bytesize

import "testing"

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"0": "0B", "4_096": "4KiB", "100B": "100B", " 256 mb ": "256MiB", "256MiB": "256MiB", "512m": "512MiB", "1.5Gi": "1.5GiB", "2048T": "2048TiB",
	} {
		if got, err := Parse(text); err != nil || Format(got) != want {
			t.Errorf("%q: got %s, %v; want %s", text, Format(got), err, want)
		}
	}
	for _, text := range []string{"", "G", "-1G", "1,5G", "1.2.3M", "5i", "5KM", "50%", "NaN", "1e9", "99999999T"} {
		if got, err := Parse(text); err == nil {
			t.Errorf("%q: got %d, want an error", text, got)
		}
	}
}
