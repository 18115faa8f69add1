package zktest

import "baton/zkclient/devserver/wire"

// This file implements the client side of the ZooKeeper protocol for tests.

// EncodeConnect returns the packet of a connect request.
func EncodeConnect(r wire.ConnectRequest) []byte {
	var e wire.Encoder
	e.Int32(r.ProtocolVersion)
	e.Int64(r.LastZxidSeen)
	e.Int32(r.TimeoutMillis)
	e.Int64(r.SessionID)
	e.Buffer(r.Password)
	if r.HasReadOnly {
		e.Bool(r.ReadOnly)
	}
	return e.Bytes()
}

// DecodeConnectResponse decodes the reply to a connect request.
func DecodeConnectResponse(packet []byte) (wire.ConnectResponse, error) {
	d := wire.NewDecoder(packet)
	d.Int32() // skip the protocol version
	r := wire.ConnectResponse{TimeoutMillis: d.Int32(), SessionID: d.Int64(), Password: d.Buffer()}
	r.HasReadOnly = d.Err() == nil && d.Len() > 0
	return r, d.Err()
}

// DecodeStat decodes the metadata of a znode.
func DecodeStat(d *wire.Decoder) wire.Stat {
	return wire.Stat{
		Czxid:          d.Int64(),
		Mzxid:          d.Int64(),
		Ctime:          d.Int64(),
		Mtime:          d.Int64(),
		Version:        d.Int32(),
		Cversion:       d.Int32(),
		Aversion:       d.Int32(),
		EphemeralOwner: d.Int64(),
		DataLength:     d.Int32(),
		NumChildren:    d.Int32(),
		Pzxid:          d.Int64(),
	}
}
