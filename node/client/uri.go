package client

import (
	"fmt"
	"maps"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// addressesMax is the maximum number of addresses in a URI.
const addressesMax = 64

// These are the recommended options for each address of ActiveMQ's Java client. They do not use the prefix
// "nested.", because the client would then retry the address that has just failed.
const (
	jmsOptions = "connectionTimeout=2000"
	// soTimeout ends a TLS handshake with a frozen node. It must exceed three times the inactivity time, because
	// most versions count each expiry as input. soLinger lets Java close a TLS socket during a blocked write.
	jmsTLSOptions = jmsOptions + "&soTimeout=10000&soLinger=0" +
		"&wireFormat.maxInactivityDuration=3000&wireFormat.maxInactivityDurationInitalDelay=3000" // ActiveMQ's spelling
)

// JMSURI returns the recommended failover URI of ActiveMQ's Java client for addresses in the form host:port.
// [ParseURI] accepts the result.
func JMSURI(addresses []string, useTLS bool) string {
	scheme := "tcp://"
	options := jmsOptions
	if useTLS {
		scheme = "ssl://"
		options = jmsTLSOptions
	}
	var uris []string
	for _, address := range addresses {
		uris = append(uris, scheme+address+"?"+options)
	}
	return "failover:(" + strings.Join(uris, ",") + ")?maxReconnectDelay=500"
}

// ParseURI parses a broker URI in one of three forms:
//
//	failover:(stomp://a:61613,stomp://b:61623)?maxReconnectDelay=500
//	stomp://user:secret@a:61613, or stomp+ssl:// for TLS
//	a:61613,b:61623
//
// It accepts these options of ActiveMQ's failover transport, with times in milliseconds:
// initialReconnectDelay, maxReconnectDelay, maxReconnectAttempts, timeout and randomize. For
// maxReconnectAttempts and timeout, -1 means no limit. The option randomize has no effect, because
// all addresses are dialed concurrently.
//
// It also accepts the options of [JMSURI]. The option connectionTimeout sets [Config.ConnectTimeout]. The
// others concern only the sockets and keep-alives of the Java client, and have no effect.
//
// An option may follow the list or any address, and applies to all addresses. If it is repeated, the
// last address decides. Any other option yields [ErrURI].
//
// A password may contain colons. Other reserved characters must be percent-encoded. Errors never
// contain the password.
func ParseURI(s string) (Config, error) {
	c, err := parseURI(s)
	if err == nil || !strings.Contains(s, "@") {
		return c, err
	}
	// The first error may quote the password, so parse the URI again without its credentials.
	withoutCredentials := userInfoPattern.ReplaceAllString(s, "$1")
	if _, err := parseURI(withoutCredentials); err != nil {
		return Config{}, err
	}
	return Config{}, fmt.Errorf(
		"%w: cannot parse the credentials; "+
			"write stomp://USER:PASSWORD@HOST:PORT, and percent-encode special characters, such as %%2F for a slash",
		ErrURI)
}

// userInfoPattern matches a URI up to its last "@", and captures the text before the credentials.
var userInfoPattern = regexp.MustCompile(`(?s)^([^@]*?://)?.*@`)

// parseURI is like [ParseURI], but its errors may contain the password.
func parseURI(s string) (Config, error) {
	list, options, err := splitURI(s)
	if err != nil {
		return Config{}, err
	}

	var c Config
	if err := c.parseOptions(options); err != nil {
		return Config{}, err
	}
	if strings.Count(list, ",") >= addressesMax {
		return Config{}, fmt.Errorf("%w: more than %d addresses", ErrURI, addressesMax)
	}
	for address := range strings.SplitSeq(list, ",") {
		if err := c.addAddress(strings.TrimSpace(address)); err != nil {
			return Config{}, err
		}
	}
	return c, nil
}

// splitURI returns the comma-separated address list of a URI, and the options that follow the "?".
func splitURI(s string) (list, options string, err error) {
	list, failover := cutScheme(strings.TrimSpace(s), "failover:")
	if failover {
		list = strings.TrimPrefix(list, "//")
	}
	if failover && strings.HasPrefix(list, "(") {
		inner, after, closed := strings.Cut(list[1:], ")")
		if !closed {
			return "", "", fmt.Errorf("%w: the closing parenthesis of failover:(...) is missing", ErrURI)
		}
		if after != "" && after[0] != '?' {
			return "", "", fmt.Errorf("%w: unexpected text %q after failover:(...)", ErrURI, after)
		}
		return inner, strings.TrimPrefix(after, "?"), nil
	}
	mayHaveOptions := failover || strings.Contains(list, "://")
	if mayHaveOptions {
		list, options, _ = strings.Cut(list, "?")
	}
	return list, options, nil
}

// addAddress parses one element of an address list and adds it to c.Addresses. It also sets c.Secure
// from the scheme, and applies the credentials and options of the element.
func (c *Config) addAddress(s string) error {
	address, secure := normalizeScheme(s)
	hasScheme := strings.Contains(address, "://")
	if !hasScheme {
		secure = c.Secure // use the scheme of the previous address
	}
	if secure != c.Secure && len(c.Addresses) > 0 {
		return fmt.Errorf("%w: the list mixes TLS and plain addresses; use the same scheme for all of them", ErrURI)
	}
	c.Secure = secure

	if hasScheme {
		u, err := parseAddressURL(address)
		if err != nil {
			return err
		}
		err = c.parseOptions(u.RawQuery)
		if err != nil {
			return err
		}
		address = u.Host
		if u.User != nil {
			c.Login = u.User.Username()
			c.Passcode, _ = u.User.Password()
		}
	}
	if err := checkAddress(address); err != nil {
		return err
	}
	if !slices.Contains(c.Addresses, address) {
		c.Addresses = append(c.Addresses, address)
	}
	return nil
}

// parseAddressURL parses stomp://HOST:PORT with optional credentials and options. Errors wrap [ErrURI].
func parseAddressURL(s string) (*url.URL, error) {
	u, err := url.Parse(s)
	if err != nil {
		return nil, fmt.Errorf("%w: %v", ErrURI, err)
	}
	if u.Scheme != "stomp" {
		return nil, fmt.Errorf("%w: unsupported scheme %q; use stomp:// or stomp+ssl://", ErrURI, u.Scheme)
	}
	hasPath := u.Path != "" && u.Path != "/"
	if hasPath || u.Fragment != "" {
		return nil, fmt.Errorf("%w: %q must contain only a host, a port and options", ErrURI, s)
	}
	return u, nil
}

func checkAddress(address string) error {
	host, port, splitErr := net.SplitHostPort(address)
	validHost := splitErr == nil && host != "" && !strings.ContainsAny(host, " \t\r\n\x00/?#@")
	number, portErr := strconv.ParseUint(port, 10, 16)
	validPort := portErr == nil && number != 0
	if !validHost || !validPort {
		return fmt.Errorf("%w: %q is not in the form host:port", ErrURI, address)
	}
	return nil
}

// normalizeScheme replaces the scheme tcp, ssl or stomp+ssl with stomp, and reports whether the original
// scheme uses TLS. It returns any other address unchanged.
func normalizeScheme(address string) (normalized string, secure bool) {
	if rest, ok := cutScheme(address, "tcp://"); ok {
		return "stomp://" + rest, false
	}
	for _, scheme := range []string{"stomp+ssl://", "ssl://"} {
		if rest, ok := cutScheme(address, scheme); ok {
			return "stomp://" + rest, true
		}
	}
	return address, false
}

// cutScheme is like [strings.CutPrefix], but ignores case.
func cutScheme(s, scheme string) (string, bool) {
	if len(s) >= len(scheme) && strings.EqualFold(s[:len(scheme)], scheme) {
		return s[len(scheme):], true
	}
	return s, false
}

func (c *Config) parseOptions(query string) error {
	q, err := url.ParseQuery(query)
	if err != nil {
		return fmt.Errorf("%w: cannot parse the options: %v", ErrURI, err)
	}
	for _, name := range slices.Sorted(maps.Keys(q)) {
		if err := c.parseOption(name, q.Get(name)); err != nil {
			return err
		}
	}
	return nil
}

// parseOption applies one option to c; see [ParseURI]. Errors wrap [ErrURI].
func (c *Config) parseOption(name, value string) error {
	setMillis := func(v *time.Duration) error {
		n, err := strconv.ParseInt(value, 10, 32)
		if err != nil || n < 0 {
			return fmt.Errorf("%w: %s=%s is not a number of milliseconds", ErrURI, name, value)
		}
		*v = time.Duration(n) * time.Millisecond
		return nil
	}
	switch name {
	case "initialReconnectDelay":
		return setMillis(&c.InitialReconnectDelay)
	case "maxReconnectDelay":
		return setMillis(&c.MaxReconnectDelay)
	case "connectionTimeout":
		return setMillis(&c.ConnectTimeout)
	case "soTimeout", "soLinger", "wireFormat.maxInactivityDuration", "wireFormat.maxInactivityDurationInitalDelay":
		_, err := strconv.ParseInt(value, 10, 32)
		if err != nil {
			return fmt.Errorf("%w: %s=%s is not a number", ErrURI, name, value)
		}
		return nil
	case "timeout":
		if value == "-1" {
			return nil
		}
		return setMillis(&c.Timeout)
	case "maxReconnectAttempts":
		n, err := strconv.Atoi(value)
		if err != nil || n == 0 || n < -1 {
			return fmt.Errorf("%w: maxReconnectAttempts is %s, but must be -1 (no limit) or at least 1", ErrURI, value)
		}
		c.MaxReconnectAttempts = max(0, n) // in a Config, 0 means no limit
		return nil
	case "randomize": // has no effect, because all addresses are dialed concurrently
		if _, err := strconv.ParseBool(value); err != nil {
			return fmt.Errorf("%w: randomize is %s, but must be true or false", ErrURI, value)
		}
		return nil
	}
	return fmt.Errorf(
		"%w: unknown option %q; the supported options are initialReconnectDelay, maxReconnectDelay, maxReconnectAttempts, timeout, "+
			"randomize, and those that baton help clients recommends",
		ErrURI, name)
}
