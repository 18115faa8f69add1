package data_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/tui/data"
)

func TestCauseFirst(t *testing.T) {
	for text, want := range map[string]string{
		"cannot reach node at h:1: context deadline exceeded":                                   "cannot reach node at h:1: timed out",
		"dial tcp 127.0.0.1:1: connect: connection refused":                                     "connection refused (dial tcp 127.0.0.1:1: connect)",
		`Get "http://127.0.0.1:1/v1/status": dial tcp 127.0.0.1:1: connect: connection refused`: `connection refused (Get "http://127.0.0.1:1/v1/status": dial tcp 127.0.0.1:1: connect)`,
		"read tcp 127.0.0.1:1->127.0.0.1:2: i/o timeout":                                        "i/o timeout (read tcp 127.0.0.1:1->127.0.0.1:2)",
		"lost the link to n3: read tcp 127.0.0.1:1->127.0.0.1:2: connection reset by peer":      "lost the link to n3: connection reset by peer",
		"n7 is a stranger: the cluster has its 3 members (n1, n2, n3)":                          "n7 is a stranger: the cluster has its 3 members (n1, n2, n3)",
		"": "",
	} {
		require.Equal(t, want, data.CauseFirst(text))
	}
}
