package queuecmd

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHeaderFlagKeepsTheWholeValue(t *testing.T) {
	for text, want := range map[string]headerFlag{
		`etag="x"`:           {"etag": `"x"`},
		"note=a,b\nc":        {"note": "a,b\nc"},
		`"a=1"`:              {"a": "1"},
		"url=/?a=1":          {"url": "/?a=1"},
		"a=1,b=2\r\nc=3\r\n": {"a": "1", "b": "2", "c": "3"},
		`"a=x=""1"",y"`:      {"a": `x="1",y`},
	} {
		got := headerFlag{}
		require.NoError(t, got.Set(text))
		require.Equal(t, want, got)
	}
	for _, text := range []string{"a", "a=1=2,b", `a=b="c"`} {
		require.Error(t, headerFlag{}.Set(text), text)
	}
}
