package recordcmd

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// eachList calls use with the lists that a request means, joined from their parts.
func eachList(ctx context.Context, flags *nodes.Flags, in *weirv1.GetRecordsRequest, use func(*records.List) error) error {
	in.InParts = true
	var whole *records.List
	err := eachRecord(ctx, flags, nodes.Service.GetLists, in, func(raw []byte) error {
		part := &records.List{}
		if err := json.Unmarshal(raw, part); err != nil {
			return fmt.Errorf("read a list in the response: %w", err)
		}
		before := whole
		if before != nil && before.Domain == part.Domain && before.Name == part.Name {
			whole.Entries = append(whole.Entries, part.Entries...)
			return nil
		}
		if whole = part; before == nil {
			return nil
		}
		return use(before)
	})
	if err != nil || whole == nil {
		return err
	}
	return use(whole)
}

// getList returns one list.
func getList(ctx context.Context, flags *nodes.Flags, domain, name string) (list *records.List, err error) {
	err = eachList(ctx, flags, &weirv1.GetRecordsRequest{Domain: domain, Name: name}, func(l *records.List) error {
		list = l
		return nil
	})
	return list, err
}

// inTurn makes changes one after the other, and returns the last answer.
func inTurn(ctx context.Context, flags *nodes.Flags, reason string, changes []*weirv1.RecordChange) (*weirv1.ChangeRecordsResponse, error) {
	var last *weirv1.ChangeRecordsResponse
	for i := range changes {
		in := &weirv1.ChangeRecordsRequest{Changes: changes[i : i+1], Actor: input.Actor(), ChangeReason: reason}
		r, err := nodes.Call(ctx, flags, nodes.Service.ChangeRecords, in)
		if err != nil && i > 0 {
			err = fmt.Errorf("%d of %d parts were written; run the command again: %w", i, len(changes), err)
		}
		if err != nil {
			return nil, err
		}
		last = r
	}
	return last, nil
}
