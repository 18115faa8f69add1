package selector_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/selector"
)

func TestCheckQuotes(t *testing.T) {
	for text, position := range map[string]int{
		`region = "eu"`:             10,
		`region <> "eu"`:            11,
		`region = "eu-west"`:        10,
		`größe = "" OR a = "b"`:     9,
		`NOT (name = "John Smith")`: 13,
		`"order-type" = "rush"`:     16,
		`"order-date" = "2027-01"`:  16,
		`"eu" = region`:             1,
		`n > "5"`:                   5,
		`n BETWEEN 1 AND "9"`:       17,

		`"order-type" = 'rush'`:          0,
		`'rush' = "kind"`:                0,
		`"region" = 'eu'`:                0,
		`"order-type" = "default-type"`:  0,
		`"order-type" = kind`:            0,
		`price > "app.min-price"`:        0,
		`region = ("home-region")`:       0,
		`"a b" = ("c d")`:                0,
		`"n" IN ('1') AND "flag"`:        0,
		`note = 'say "hello"' AND a = b`: 0,
	} {
		s, err := selector.ParseConverting(text)
		require.NoError(t, err, "a stored selector must stay valid: %s", text)
		err = s.Excluding("a", "b").CheckQuotes()
		if position == 0 {
			require.NoError(t, err, text)
			continue
		}
		require.ErrorIs(t, err, selector.ErrInvalid, text)
		require.ErrorContains(t, err, fmt.Sprintf("character %d:", position), text)
	}
	for _, text := range []string{`region IN ('us', "eu")`, `region NOT LIKE "e%"`, `REGEX("e", region)`} {
		_, err := selector.Parse(text)
		require.ErrorContains(t, err, "single quotes", text)
	}
}
