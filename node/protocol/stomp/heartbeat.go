package stomp

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// HeartBeat is the value of a heart-beat header. A zero interval disables heartbeats in that
// direction.
type HeartBeat struct {
	Offer time.Duration // interval at which the sender can send heartbeats
	Want  time.Duration // interval at which the sender wants to receive heartbeats
}

// ParseHeartBeat parses a header value "x,y" in milliseconds. The empty string means "0,0". Any
// other input yields [ErrMalformed].
func ParseHeartBeat(s string) (HeartBeat, error) {
	if s == "" {
		return HeartBeat{}, nil
	}
	offerText, wantText, hasComma := strings.Cut(s, ",")
	offer, offerErr := strconv.ParseUint(strings.TrimSpace(offerText), 10, 31)
	want, wantErr := strconv.ParseUint(strings.TrimSpace(wantText), 10, 31)
	if !hasComma || offerErr != nil || wantErr != nil {
		return HeartBeat{}, malformedError("heart-beat must be two comma-separated numbers of milliseconds")
	}
	return HeartBeat{
		Offer: time.Duration(offer) * time.Millisecond,
		Want:  time.Duration(want) * time.Millisecond,
	}, nil
}

func (h HeartBeat) String() string {
	return fmt.Sprintf("%d,%d", h.Offer.Milliseconds(), h.Want.Milliseconds())
}

// NegotiateHeartBeat returns the server's heart-beat header, which holds the negotiated intervals.
// It accepts the client's intervals, but raises them to the given minimum.
func NegotiateHeartBeat(client HeartBeat, floor time.Duration) (answer HeartBeat) {
	if client.Want > 0 {
		answer.Offer = max(client.Want, floor)
	}
	if client.Offer > 0 {
		answer.Want = max(client.Offer, floor)
	}
	return answer
}
