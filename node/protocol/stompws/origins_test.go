package stompws_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/protocol/stompws"
)

func TestOrigins(t *testing.T) {
	const broker = "broker.example.com:61613"
	for _, x := range []struct {
		patterns, host    string
		allowed, rejected string
	}{
		{"", broker, "", "https://example.com http://localhost:8000 null http://" + broker},
		{"", "10.0.0.1:61613", "http://10.0.0.1:61613", "http://10.0.0.1 http://10.0.0.2:61613"},
		{"", "[::1]:61613", "https://[::1]:61613", "http://[::1]:8000"},
		{"", "localhost:61613", "http://localhost:61613", "http://localhost:8000"},
		{"*", broker, "https://example.com null file://", ""},
		{"https://Shop.example.com", broker, "https://shop.example.com https://SHOP.example.com:443",
			"http://shop.example.com https://shop.example.com:8443 https://shop.example.com.evil.test https://a.shop.example.com " +
				"https://shop.example.com@evil.test https://evil.test/https://shop.example.com https://shop.example.com,https://evil.test"},
		{
			"https://*.example.org:443",
			broker,
			"https://a.example.org https://a.b.example.org",
			"https://example.org https://badexample.org https://a.example.org:1",
		},
		{
			"http://localhost:* http://[0::1]:*",
			broker,
			"http://localhost http://localhost:8000 http://[::1]:1",
			"https://localhost http://localhost.evil.test",
		},
		{"capacitor://localhost", broker, "capacitor://localhost", "http://localhost"},
	} {
		list, err := stompws.ParseOrigins(strings.Fields(x.patterns))
		require.NoError(t, err)
		require.True(t, list.Allows("", x.host), "a client without an Origin header")
		for origin := range strings.FieldsSeq(x.allowed) {
			require.True(t, list.Allows(origin, x.host), "patterns %q, origin %s", x.patterns, origin)
		}
		for origin := range strings.FieldsSeq(x.rejected) {
			require.False(t, list.Allows(origin, x.host), "patterns %q, origin %s", x.patterns, origin)
		}
	}
}

func TestInvalidOriginPatterns(t *testing.T) {
	for _, pattern := range []string{
		"", "example.com", "*.example.com", "https://", "https://*", "https://example.com/",
		"https://example.com/app",
		"https://a*.example.com", "https://a.*.com", "https://example.com:",
		"https://example.com:0", "https://example.com:65536", "https://example.com:0443",
		"https://user@example.com", "https://[1.2.3.4]", "https://bücher.example",
		"*://example.com", "wss://example.com", "null", "file://",
	} {
		_, err := stompws.ParseOrigins([]string{"*", pattern})
		require.ErrorContains(t, err, fmt.Sprintf("invalid origin %q", pattern))
	}
}
