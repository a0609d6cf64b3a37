package azure

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"io"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/streaming"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blockblob"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/httpstore"
)

// Put implements objectstore.Store. It reads body twice, first for the MD5 that Azure verifies, and buffers no block in memory.
func (s *Store) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	if err := objectstore.CheckKey(key); err != nil {
		return err
	}
	if size < 0 {
		return fmt.Errorf("put %s: invalid size %d", key, size)
	}
	if size > s.config.BlockSize {
		return s.putBlocks(ctx, key, httpstore.Split(body, size, s.config.BlockSize, blockblob.MaxBlocks))
	}
	return s.send(ctx, key, io.NewSectionReader(body, 0, size), func(ctx context.Context, r io.ReadSeekCloser, sum []byte) error {
		_, err := s.client.blob(key).Upload(ctx, r, &blockblob.UploadOptions{TransactionalValidation: blob.TransferValidationTypeMD5(sum)})
		return err
	})
}

// send computes the MD5 of data, and calls request with a new reader for each attempt.
func (s *Store) send(ctx context.Context, key string, data *io.SectionReader, request func(context.Context, io.ReadSeekCloser, []byte) error) error {
	hash := md5.New()
	if err := httpstore.Hash(ctx, hash, data); err != nil {
		return fmt.Errorf("put %s: %w", key, err)
	}
	sum := hash.Sum(nil)
	return s.caller.Send(ctx, s.operation("put", key), data, func(ctx context.Context, r io.ReadSeeker) error {
		return request(ctx, streaming.NopCloser(r), sum)
	})
}

// putBlocks stages the blocks of an object, and then commits their list, which replaces the blob atomically. The commit can be
// repeated after a lost response, because the SDK asks for the latest version of each block, whether staged or committed.
//
// A failed upload needs no cleanup. No listing shows its blocks, and Azure deletes them after a week.
func (s *Store) putBlocks(ctx context.Context, key string, blocks []*io.SectionReader) error {
	b, ids := s.client.blob(key), make([]string, len(blocks))
	err := httpstore.SendParts(ctx, blocks, func(ctx context.Context, i int) error {
		return s.send(ctx, key, blocks[i], func(ctx context.Context, r io.ReadSeekCloser, sum []byte) error {
			ids[i] = blockID(i, sum)
			_, err := b.StageBlock(ctx, ids[i], r, &blockblob.StageBlockOptions{TransactionalValidation: blob.TransferValidationTypeMD5(sum)})
			return err
		})
	})
	if err != nil {
		return err
	}
	commit := s.operation("commit the blocks of", key)
	commit.Completion = true
	return s.caller.Do(ctx, commit, func(ctx context.Context) error {
		_, err := b.CommitBlockList(ctx, ids, nil)
		return err
	})
}

// blockID names a block after its number and its MD5. All writers of a blob share one set of staged blocks, so with the
// number alone a commit could join the blocks of two uploads. All IDs have the same length, as Azure requires.
func blockID(number int, sum []byte) string {
	return base64.StdEncoding.EncodeToString(append(binary.BigEndian.AppendUint16(nil, uint16(number)), sum...))
}
