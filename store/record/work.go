package record

// Work estimates the cost of applying records to the index. One unit is the cost of adding one small
// message to one queue. The size of a batch is a poor estimate, because a reference of 40 bytes costs
// as much as a whole message.
type Work int64

const (
	workBytes    = 2 << 10 // bytes of a record that cost one unit to read and verify
	workAckBytes = 6       // bytes of an ack or redeliver record that cost one unit: about two messages
)

// workOf returns the work of a record with the given size in bytes.
func workOf(t Type, size int) Work {
	if t == TypeAck || t == TypeRedeliver {
		return Work(1 + size/workAckBytes)
	}
	return Work(1 + size/workBytes)
}

// Work returns the estimated cost of applying the batch.
func (b *Batch) Work() Work { return b.work }

// WorkOf returns the total [Batch.Work] of whole, verified batches.
func WorkOf(batches []byte) (w Work) {
	for _, b := range Batches(batches) {
		for r := range Records(b) {
			w += workOf(r.Type, r.Size())
		}
	}
	return w
}
