// The types of the GSS-API functions that Roost looks up at run time (RFC 2744, and MIT's credential
// stores), so that neither building nor starting needs the library. Handles are opaque pointers.
#ifndef ROOST_CGSSAPI_SHIM_H
#define ROOST_CGSSAPI_SHIM_H
#include <stddef.h>
#include <stdint.h>

typedef struct { size_t length; void *value; } GSSBuffer;
typedef struct { const char *key; const char *value; } GSSStoreEntry;
typedef struct { uint32_t count; GSSStoreEntry *entries; } GSSStore;

typedef uint32_t (*GSSImportName)(uint32_t *minor, GSSBuffer *text, void *type, void **name);
typedef uint32_t (*GSSDisplayName)(uint32_t *minor, void *name, GSSBuffer *text, void **type);
typedef uint32_t (*GSSAcquireFrom)(uint32_t *minor, void *name, uint32_t time, void *mechanisms, int usage,
                                   GSSStore *store, void **credentials, void **actual, uint32_t *granted);
typedef uint32_t (*GSSAccept)(uint32_t *minor, void **context, void *credentials, GSSBuffer *input, void *bindings,
                              void **name, void **mechanism, GSSBuffer *output, uint32_t *flags, uint32_t *time,
                              void **delegated);
typedef uint32_t (*GSSWrap)(uint32_t *minor, void *context, int encrypts, uint32_t quality, GSSBuffer *input,
                            int *encrypted, GSSBuffer *output);
typedef uint32_t (*GSSUnwrap)(uint32_t *minor, void *context, GSSBuffer *input, GSSBuffer *output, int *encrypted,
                              uint32_t *quality);
typedef uint32_t (*GSSDisplayStatus)(uint32_t *minor, uint32_t status, int type, void *mechanism, uint32_t *more,
                                     GSSBuffer *text);
typedef uint32_t (*GSSRelease)(uint32_t *minor, void **handle);
typedef uint32_t (*GSSReleaseBuffer)(uint32_t *minor, GSSBuffer *buffer);
typedef uint32_t (*GSSDeleteContext)(uint32_t *minor, void **context, GSSBuffer *output);

typedef int32_t (*KerberosInit)(void **context);
typedef int32_t (*KerberosDefaultRealm)(void *context, char **realm);
typedef void (*KerberosFreeRealm)(void *context, char *realm);
typedef void (*KerberosFree)(void *context);
#endif
