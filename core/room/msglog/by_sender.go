package msglog

import (
	"slices"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
)

// There is no index by sender, so one user's messages are found by reading the history. These limits bound that work
// for one call: up to 10,000 messages, which are over a minute of a very busy room, in up to 2.5 MiB.
const (
	searchedPages     = 10
	searchedPageBytes = 256 << 10
)

// HistoryOf is History in reverse, with only the messages of one sender. It leaves out the retractions that the sender
// has made. The page may be short or empty even if it has More, and its Start is the oldest seq that was searched.
// Unlike History, it returns an empty page if from has left the history, because the search is then simply over.
func HistoryOf(r machine.Reader, view View, sender string, from uint64, limit, maxBytes int) (Page, *protocol.Error) {
	result := Page{First: view.First}
	found := newestRecords{limit: limit, maxBytes: min(maxBytes, maxPageBytes)}

	for range searchedPages {
		page, err := History(r, view, from, protocol.MaxHistory, searchedPageBytes, true /* reverse */)
		if err != nil && err.Code == protocol.Trimmed {
			result.First = err.First
			result.More = false
			break
		}
		if err != nil {
			return Page{}, err
		}

		records, ok := writtenBy(sender, page.Records)
		if !ok {
			return Page{}, view.Damaged(page.Start)
		}

		result.First = page.First
		result.Start = page.Start
		result.More = page.More
		if leftOut := found.add(records); leftOut != 0 {
			result.Start = leftOut + 1
			result.More = true
			break
		}
		if !page.More || len(found.records) == limit {
			break
		}
		from = page.Start - 1
	}

	slices.Reverse(found.records)
	result.Records = slices.Concat(found.records...)
	result.Count = uint32(len(found.records))
	result.CRC = protocol.CRC(result.Records)
	return result, nil
}

// writtenBy returns the records of a sender's messages in a run. ok is false if the run is damaged.
func writtenBy(sender string, run []byte) (records [][]byte, ok bool) {
	err := protocol.ForEachMarkedRecord(run, func(_ uint64, mark protocol.RecordMark, record []byte) bool {
		if mark.Retracts == 0 && string(protocol.RecordSender(record)) == sender {
			records = append(records, record)
		}
		return true
	})
	return records, err == nil
}

// newestRecords collects the records of a page backward. It always has space for one.
type newestRecords struct {
	limit, maxBytes int

	records [][]byte // the newest first
	bytes   int
}

// add takes ascending records from their end. It returns the seq of the first one that does not fit, or 0.
func (n *newestRecords) add(records [][]byte) (leftOut uint64) {
	for _, record := range slices.Backward(records) {
		isFull := len(n.records) == n.limit || n.bytes+len(record) > n.maxBytes
		if isFull && len(n.records) > 0 {
			return protocol.RecordSeq(record)
		}
		n.records = append(n.records, record)
		n.bytes += len(record)
	}
	return 0
}
