package failover

import (
	"slices"
	"strings"

	"baton/node/adminapi"
)

// withoutSecondClusters returns the records without the periods that removed nodes have served beyond their removal.
// Such a period was no service of the recovered cluster.
func withoutSecondClusters(records []witness, recoveries []adminapi.ForcedRecovery) []witness {
	for _, r := range recoveries {
		resumed := slices.DeleteFunc(slices.Clone(records), func(w witness) bool { return w.Epoch < r.Epoch })
		if len(resumed) == 0 {
			continue
		}
		first := slices.MinFunc(resumed, func(a, b witness) int { return a.Start.Compare(b.Start) })
		records = slices.DeleteFunc(records, func(w witness) bool {
			return w.Epoch < r.Epoch && slices.Contains(r.Lost, w.node) && w.End.After(first.Start)
		})
	}
	return records
}

// describeRecoveries describes the forced recoveries whose first epochs are in the range (after, upTo], or returns "".
func describeRecoveries(recoveries []adminapi.ForcedRecovery, after, upTo uint64) string {
	var texts []string
	for _, r := range recoveries {
		if after < r.Epoch && r.Epoch <= upTo {
			texts = append(texts, r.String())
		}
	}
	return strings.Join(texts, "; then a ")
}
