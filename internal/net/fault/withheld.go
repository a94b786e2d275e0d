package fault

// This file keeps the texts of users' errors, which may quote their values, out of a report for an observer.

import "context"

// Withheld stands in an answer for a text or a value that its client may not see.
const Withheld = "(needs the right look)"

type withholdingKey struct{}

// Withholding returns a context for the calls on behalf of a client that may not see users' values.
func Withholding(ctx context.Context) context.Context {
	return context.WithValue(ctx, withholdingKey{}, true)
}

// Quotable returns the text of a user's error, or Withheld if ctx is from Withholding. An empty text stays empty.
func Quotable(ctx context.Context, text string) string {
	if text != "" && ctx.Value(withholdingKey{}) != nil {
		return Withheld
	}
	return text
}
