package kube

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/kubernetes"
)

// pageSize is the number of objects per list request. CRDs are large, and a whole page is held in memory.
const pageSize = 50

// Visit is called with the JSON of one object, as the API server returned it.
type Visit func(of schema.GroupVersionResource, object json.RawMessage) error

// Each visits every listable object in all API groups and namespaces. If listing a resource or visit fails, it
// continues with the next resource and returns all errors at the end.
func Each(ctx context.Context, client kubernetes.Interface, visit Visit) error {
	lists, err := discovery.ToDiscoveryInterfaceWithContext(client.Discovery()).ServerPreferredResourcesWithContext(ctx)
	var errs []error
	if err != nil { // discovery may have failed for only some groups
		errs = append(errs, fmt.Errorf("discovering API groups: %w", err))
	}
	for _, list := range lists {
		version, err := schema.ParseGroupVersion(list.GroupVersion)
		if err != nil {
			errs = append(errs, fmt.Errorf("the API server returned an invalid group version: %w", err))
			continue
		}
		for _, resource := range list.APIResources {
			if !slices.Contains(resource.Verbs, "list") || strings.Contains(resource.Name, "/") {
				continue
			}
			if err := eachOf(ctx, client, version.WithResource(resource.Name), visit); err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", version.WithResource(resource.Name).GroupResource(), err))
			}
			if ctx.Err() != nil {
				return ctx.Err()
			}
		}
	}
	return errors.Join(errs...)
}

// page is one page of a list response.
type page struct {
	Metadata metav1.ListMeta   `json:"metadata"`
	Items    []json.RawMessage `json:"items"`
}

// eachOf visits the objects of one resource in all namespaces.
func eachOf(ctx context.Context, client kubernetes.Interface, of schema.GroupVersionResource, visit Visit) error {
	path := []string{"/apis", of.Group, of.Version, of.Resource}
	if of.Group == "" {
		path = []string{"/api", of.Version, of.Resource}
	}
	for from := ""; ; {
		body, err := client.Discovery().RESTClient().Get().AbsPath(path...).
			SetHeader("Accept", "application/json").
			Param("limit", fmt.Sprint(pageSize)).Param("continue", from).
			Do(ctx).Raw()
		if err != nil {
			return fmt.Errorf("listing: %w", err)
		}
		var list page
		if err := json.Unmarshal(body, &list); err != nil {
			return fmt.Errorf("reading the list: %w", err)
		}
		for _, item := range list.Items {
			if err := visit(of, item); err != nil {
				return err
			}
		}
		from = list.Metadata.Continue
		if from == "" {
			return nil
		}
	}
}

const itemsPerPage = 250

// ListPaged calls the ListPaged method of a client for every page, and returns all items as one list. It drops their
// managedFields, which are about half of an object's size.
func ListPaged[L runtime.Object](ctx context.Context, list func(context.Context, metav1.ListOptions) (L, error), options metav1.ListOptions) (L, error) {
	options.Limit = itemsPerPage
	var all []runtime.Object
	for {
		page, err := list(ctx, options)
		if err != nil {
			return page, err
		}
		items, err := meta.ExtractList(page)
		if err != nil {
			return page, err
		}
		for _, item := range items {
			if object, ok := item.(metav1.Object); ok {
				object.SetManagedFields(nil)
			}
		}
		all = append(all, items...)
		position, err := meta.ListAccessor(page)
		if err != nil {
			return page, err
		}
		options.Continue = position.GetContinue()
		if options.Continue == "" {
			return page, meta.SetList(page, all)
		}
	}
}
