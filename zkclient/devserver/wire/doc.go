// Package wire implements the encoding of the ZooKeeper client protocol: frames, jute fields,
// operation numbers, error codes and request records. It has no state and uses no clock or socket.
//
// # Frames
//
// A frame is a big-endian int32 length followed by that many bytes, at most [MaxFrame].
//
// # Jute
//
// Integers are big-endian, and a bool is one byte. A buffer is an int32 length followed by the
// bytes. A string is a buffer of UTF-8. A vector is an int32 count followed by the items. A length
// or count of -1 means null. Fields have no tags, because the operation number determines the
// record type.
//
// # Packets
//
// The first packet of a connection is a [ConnectRequest]. Each later request is {int32 xid, int32
// operation} followed by the operation's record. The reply is {int32 xid, int64 zxid, int32 error},
// followed by a record if there is no error.
package wire
