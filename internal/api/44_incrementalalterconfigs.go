package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// incrementalAlterConfigs changes individual configs of resources and leaves the others as they are (KIP-339).
func (s *Server) incrementalAlterConfigs(ctx context.Context, r *Request, req *kmsg.IncrementalAlterConfigsRequest) (*kmsg.IncrementalAlterConfigsResponse, error) {
	requested := increments(req)
	s.alter(ctx, r, requested, req.ValidateOnly)
	resp := kmsg.NewPtrIncrementalAlterConfigsResponse()
	for i := range req.Resources {
		entry := kmsg.NewIncrementalAlterConfigsResponseResource()
		entry.ResourceType, entry.ResourceName = req.Resources[i].ResourceType, req.Resources[i].ResourceName
		entry.ErrorCode, entry.ErrorMessage = requested[i].result()
		if requested[i].Temporary {
			entry.UnknownTags.Set(extension.TemporaryTag, nil)
		}
		resp.Resources = append(resp.Resources, entry)
	}
	return resp, nil
}

func increments(req *kmsg.IncrementalAlterConfigsRequest) []alteration {
	requested := make([]alteration, len(req.Resources))
	for i := range req.Resources {
		r := &req.Resources[i]
		requested[i].Resource = metadata.ConfigResource{Type: int8(r.ResourceType), Name: r.ResourceName}
		_, requested[i].Temporary = extension.Find(&r.UnknownTags, extension.TemporaryTag)
		for _, c := range r.Configs {
			requested[i].Changes = append(requested[i].Changes, controller.ConfigChange{Key: c.Name, Op: controller.ConfigOp(c.Op), Value: c.Value})
		}
	}
	return requested
}
