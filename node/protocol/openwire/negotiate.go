package openwire

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"baton/node/broker/jms/primitive"
)

// Versions that this package speaks; they have the same fields.
const (
	VersionMin = 10
	VersionMax = 12
)

// ErrVersion means that a client speaks none of the versions from VersionMin on.
var ErrVersion = errors.New("unknown OpenWire version")

const (
	inactivity      = 30 * time.Second
	inactivityDelay = 10 * time.Second
)

// Answer is the server's WireFormatInfo. Each side takes the lower of both versions and of
// both durations, and what both can: so this puts every client on loose encoding without
// a cache and without stack traces. Name and version are those of the server's program.
// The entries of extra are added to its properties.
func Answer(name, version string, extra ...primitive.Entry) *WireFormatInfo {
	return &WireFormatInfo{Version: VersionMax, Properties: primitive.AppendMap(nil, append(primitive.Map{
		{"TightEncodingEnabled", false},
		{"CacheEnabled", false},
		{"SizePrefixDisabled", false},
		{"StackTraceEnabled", false},
		{"TcpNoDelayEnabled", true}, // else clients switch Nagle's algorithm on
		{"CacheSize", int32(0)},
		{"MaxInactivityDuration", inactivity.Milliseconds()},
		{"MaxInactivityDurationInitalDelay", inactivityDelay.Milliseconds()}, // so spelt by Java
		{"MaxInactivityDurationInitialDelay", inactivityDelay.Milliseconds()},
		{"ProviderName", name},
		{"ProviderVersion", version},
	}, extra...), true)}
}

// Agreement is what both sides do after their WireFormatInfos.
type Agreement struct {
	Version int
	// Inactivity is the silence after which a side gives the other up; it says something
	// after a third of it. 0 means that there is no such limit.
	Inactivity time.Duration
	// Jakarta tells that the client's exceptions are those of jakarta.jms.
	Jakarta bool
	// Baton is true if the peer is a Baton node.
	Baton bool
	// Shovel is true if the peer has set [ShovelProperty].
	Shovel bool
}

// Agree returns what a client's WireFormatInfo and Answer come to. Errors: ErrVersion,
// ErrMalformed.
func Agree(client *WireFormatInfo) (Agreement, error) {
	a := Agreement{Version: int(min(client.Version, VersionMax))}
	if a.Version < VersionMin {
		return a, fmt.Errorf("%w: %d, at least %d is needed, as since ActiveMQ 5.9", ErrVersion, client.Version, VersionMin)
	}
	m, err := primitive.ParseMap(client.Properties)
	if err != nil {
		return a, err
	}
	if ms, _ := m.Get("MaxInactivityDuration").(int64); ms > 0 {
		a.Inactivity = min(time.Duration(min(ms, inactivity.Milliseconds()))*time.Millisecond, inactivity)
	}
	major, _, _ := strings.Cut(fmt.Sprint(m.Get("ProviderVersion")), ".")
	name, _ := m.Get("ProviderName").(string)
	a.Baton = name == "Baton"
	a.Jakarta = name == "ActiveMQ" && (len(major) > 1 || major >= "6")
	a.Shovel, _ = m.Get(ShovelProperty).(bool)
	return a, nil
}
