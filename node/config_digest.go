package node

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/policy"
	"baton/node/pkg/bytesize"
)

// sharedSettings lists the settings that should be equal on all nodes, in the format of
// Status.Settings. The configuration must be valid and have its defaults applied.
func (c Config) sharedSettings() string {
	var rules []string
	for _, r := range c.destinationPolicies() {
		fields := describeChangedFields("", reflect.ValueOf(r.Policy), reflect.ValueOf(policy.Default()))
		rules = append(rules, strings.Join(append([]string{r.Match.String()}, fields...), " "))
	}
	l, size := c.Limits, bytesize.Format
	values := url.Values{
		"declare":           boundList(slices.Sorted(slices.Values(c.declaredNames()))),
		"destinations":      boundList(rules),
		"routes":            boundList(c.routeTable().Describe()),
		"websocket-origins": boundList(slices.Sorted(slices.Values(c.WebSocketOrigins))),
	}
	var timeout time.Duration // the flag uses 0 for no limit
	if l.Broker.TransactionTimeout != broker.NoTimeout {
		timeout = l.Broker.TransactionTimeout
	}
	for name, value := range map[string]any{
		"sync":                       c.Sync,
		"cron-time-zone":             cmp.Or(c.CronTimeZone, "UTC"),
		"websocket":                  c.WebSocket,
		"max-body":                   size(l.Body),
		"max-header-line":            size(l.HeaderLine),
		"max-headers":                l.Headers,
		"max-header-size":            size(l.HeaderSize),
		"max-properties":             l.Server.MaxProperties,
		"max-properties-size":        size(l.Server.MaxPropertiesSize),
		"max-subscriptions":          l.Server.MaxSubscriptions,
		"max-transactions":           l.Broker.Transactions,
		"max-transaction-size":       size(l.Broker.TransactionBytes),
		"transaction-timeout":        timeout,
		"max-prepared-transactions":  l.Broker.Prepared,
		"max-temporary-destinations": l.Broker.Temporaries,
		"max-durable-subscriptions":  l.Broker.Durables,
		"max-queues":                 l.Broker.Queues,
		"max-consumers":              l.Broker.Consumers,
		"max-prefetch":               l.Broker.PrefetchMax,
		"max-advisory-consumers":     l.Broker.Watchers,
		"store-limit":                size(c.StoreLimit),
		"dedup-window":               c.DedupWindow,
		"dedup-count":                c.DedupCount,
		"heartbeat-grace":            l.HeartBeatGrace,
	} {
		values.Set(name, fmt.Sprint(value))
	}
	return values.Encode()
}

// wordBoundary matches the place between two words of a Go name.
var wordBoundary = regexp.MustCompile(`([a-z]|JMS)([A-Z])`)

// describeChangedFields returns a pair such as "limits.message-size=100" for each field of a struct
// that differs from its default.
func describeChangedFields(prefix string, v, defaults reflect.Value) (pairs []string) {
	for field, value := range v.Fields() {
		name := prefix + strings.ToLower(wordBoundary.ReplaceAllString(field.Name, "$1-$2"))
		usual := defaults.FieldByIndex(field.Index)
		if value.Kind() == reflect.Struct {
			pairs = append(pairs, describeChangedFields(name+".", value, usual)...)
		} else if !value.Equal(usual) {
			pairs = append(pairs, fmt.Sprintf("%s=%v", name, value))
		}
	}
	return pairs
}

// maxListBytes limits the size of one list in a status.
const maxListBytes = 4 << 10

// boundList returns the values for a setting that is a list. It replaces a long list with its length
// and digest. The result is never empty.
func boundList(items []string) []string {
	switch text := strings.Join(items, "\n"); {
	case len(items) == 0:
		return []string{""}
	case len(text) > maxListBytes:
		sum := sha256.Sum256([]byte(text))
		return []string{fmt.Sprintf("%d entries with digest %x", len(items), sum[:4])}
	}
	return items
}

func (c Config) declaredNames() (names []string) {
	for _, d := range c.Declared {
		names = append(names, d.String())
	}
	return names
}

// describe returns the response of GET /v1/config.
func (c Config) describe() adminapi.Config {
	out := adminapi.Config{Settings: c.Flags, Destinations: []string{}, Routes: c.routeTable().Describe()}
	for _, r := range c.destinationPolicies() {
		out.Destinations = append(out.Destinations, fmt.Sprintf("%s %+v", r.Match, r.Policy))
	}
	return out
}
