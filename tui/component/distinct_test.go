package component_test

import (
	"math/rand/v2"
	"testing"

	"github.com/charmbracelet/x/ansi"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/tui/component"
)

func TestCutDistinctShowsTheDifference(t *testing.T) {
	names := []string{"com.example.billing.eu.invoices.incoming", "com.example.billing.us.invoices.incoming"}
	require.Equal(t, []string{"…lling.eu.invo…", "…lling.us.invo…"}, component.CutDistinct(names, 16, "…", component.CutMiddle))
}

func TestCutDistinctKeepsRandomNamesDifferent(t *testing.T) {
	r := rand.New(rand.NewPCG(batontest.Seed(t), 0))
	letters := []rune("ab.é東京")
	for range 500 {
		name := make([]rune, 1+r.IntN(100))
		for i := range name {
			name[i] = letters[r.IntN(len(letters))]
		}
		var names []string
		for range 2 + r.IntN(20) {
			name[r.IntN(len(name))] = letters[r.IntN(len(letters))]
			names = append(names, "\x1b[1m"+string(name[:len(name)-r.IntN(2)])+"\x1b[0m")
		}
		w := 4 + r.IntN(40)
		cut := []component.Cutter{component.Cut, component.CutMiddle}[r.IntN(2)]
		owners := map[string]string{}
		for i, short := range component.CutDistinct(names, w, "…", cut) {
			short = ansi.Strip(short)
			require.LessOrEqual(t, component.Width(short), w)
			if owner, ok := owners[short]; ok {
				require.Equal(t, owner, names[i], "both are shown as %s", short)
			}
			owners[short] = names[i]
		}
	}
}
