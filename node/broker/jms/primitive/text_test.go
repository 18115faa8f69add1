package primitive_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/jms/primitive"
)

func TestModifiedUTF8(t *testing.T) {
	for plain, modified := range map[string]string{
		"":             "",
		"a":            "a",
		"a\x00b":       "a\xc0\x80b",
		"ä€":           "ä€",
		"😀":            "\xed\xa0\xbd\xed\xb8\x80",
		"x\U0010FFFFy": "x\xed\xaf\xbf\xed\xbf\xbfy",
		"\u07ff\u0800": "\u07ff\u0800",
	} {
		require.Equal(t, modified, string(primitive.AppendText(nil, plain)), "%q", plain)
		require.Equal(t, plain, primitive.ParseText([]byte(modified)), "%q", modified)
		require.Equal(t, plain, primitive.ParseText([]byte(plain)), "%q", plain)
		require.Equal(t, plain == modified, primitive.IsPlain([]byte(plain)), "%q", plain)
		require.Equal(t, plain == modified, primitive.IsPlain([]byte(modified)), "%q", modified)
	}
	require.Equal(t, "a\uFFFD", string(primitive.AppendText(nil, "a\xff")))
	for _, half := range []string{"\xed\xa0\xbd", "\xed\xb8\x80", "\xed\xa0\xbdx", "\xed\xa0", "\xc0", "\xff"} {
		got := primitive.ParseText([]byte(half))
		require.Contains(t, got, "\uFFFD", "%q", half)
		require.Equal(t, strings.HasSuffix(half, "x"), strings.HasSuffix(got, "x"), "%q", half)
	}
}
