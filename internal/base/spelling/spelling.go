// Package spelling measures how alike two names are, for messages that suggest what a user meant.
package spelling

// Distance counts the insertions, deletions, substitutions and swaps of neighbours that turn a
// into b (optimal string alignment). Pass what the user has typed as a: only its first 100 letters
// count, which bounds the cost.
func Distance(a, b string) int {
	from, to := []rune(a), []rune(b)
	if len(from) > 100 {
		from = from[:100]
	}

	rows := make([][]int, len(from)+1)
	for i := range rows {
		rows[i] = make([]int, len(to)+1)
		rows[i][0] = i
	}
	for j := range rows[0] {
		rows[0][j] = j
	}

	for i := 1; i <= len(from); i++ {
		for j := 1; j <= len(to); j++ {
			change := 1
			if from[i-1] == to[j-1] {
				change = 0
			}
			rows[i][j] = min(rows[i-1][j]+1, rows[i][j-1]+1, rows[i-1][j-1]+change)
			if i > 1 && j > 1 && from[i-1] == to[j-2] && from[i-2] == to[j-1] {
				rows[i][j] = min(rows[i][j], rows[i-2][j-2]+1)
			}
		}
	}
	return rows[len(from)][len(to)]
}
