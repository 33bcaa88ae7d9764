// The files of export and import. Keys are in the format of `consul kv export`:
//
//   [{"key": NAME, "flags": NUMBER, "value": BASE64}]
//
// Znodes are in ZooNavigator's, a list of trees whose paths begin at each tree's root:
//
//   [{"h": {"acl": [{"id", "scheme", "permissions": [WORD]}], "path": PATH, "data": BASE64}, "t": [TREE]}]
//
// For what that format lacks, "h" may also have "kind", "ttlMilliseconds", "isNull", "version", "sequence" (the number
// of the next sequential child) and "quota": [{"name", "data", "acl"}]. An export of the root is one tree, at "/".

import { plain, size } from '../core/format.js';
import { checkedFlags, keyName } from './keys.js';
import { PERMISSIONS, QUOTA_NAMES, childOf, parentOf } from './znodes.js';

/** @typedef {{Key: string, Value: string | null, Flags: string}} Key */
/**
 * @typedef {{Path: string, Data: string | null, ACL: import('./znodes.js').Access[], ZnodeKind?: string,
 *   TTLMilliseconds?: number, Version?: number, Sequence?: number, Quota?: QuotaZnode[]}} Znode
 */
/**
 * @typedef {{Name: string, Data: string, ACL: import('./znodes.js').Access[]}} QuotaZnode The folder of a quota, whose
 * name is empty here, or its child for the limits or the usage. Only the limits have data.
 */

export const FILE_BYTES_MAX = 128 * 1024 * 1024;

/** @param {Key[]} keys */
export function keysText(keys) {
  const objects = keys.map(({ Key, Flags, Value }) => {
    return `\t{\n\t\t"key": ${JSON.stringify(Key)},\n\t\t"flags": ${Flags},\n\t\t"value": "${Value || ''}"\n\t}`;
  });
  return objects.length ? `[\n${objects.join(',\n')}\n]\n` : '[]\n';
}

/** @param {import('./znodes.js').Access[]} list */
function aclOf(list) {
  return list.map(({ Scheme, ID, Permissions }) => {
    return { id: ID, scheme: Scheme, permissions: [...Permissions].map((letter) => PERMISSIONS[letter]) };
  });
}

/** @param {Znode[]} znodes Parents first. */
export function znodesText(znodes) {
  const root = { h: { path: '/' }, t: /** @type {object[]} */ ([]) };
  const trees = new Map();
  for (const { Path, Data, ACL, ZnodeKind, TTLMilliseconds: ttlMilliseconds, Version, Sequence, Quota } of znodes) {
    const above = trees.get(parentOf(Path)) || root;
    const path = childOf(above.h.path, Path.slice(Path.lastIndexOf('/') + 1));
    const kind = ZnodeKind === 'persistent' ? undefined : ZnodeKind;
    const isNull = Data === null || undefined;
    const quota = Quota && Quota.map((part) => ({ acl: aclOf(part.ACL), name: part.Name, data: part.Data }));
    const more = { isNull, kind, ttlMilliseconds, version: Version, sequence: Sequence, quota };
    trees.set(Path, { h: { acl: aclOf(ACL), path, data: Data || '', ...more }, t: [] });
    above.t.push(trees.get(Path));
  }
  return `${JSON.stringify(root.t)}\n`;
}

/**
 * ZooNavigator saves its files with gzip.
 * @param {Blob} file
 */
async function unpacked(file) {
  const [first, second] = new Uint8Array(await file.slice(0, 2).arrayBuffer());
  const Decompression = Reflect.get(window, 'DecompressionStream');
  const isPacked = first === 0x1f && second === 0x8b;
  const stream = isPacked ? file.stream().pipeThrough(new Decompression('gzip')) : file.stream();
  const [reader, pieces] = [stream.getReader(), /** @type {Uint8Array[]} */ ([])];
  for (let bytes = 0; bytes <= FILE_BYTES_MAX; ) {
    const { value } = await reader.read().catch(() => {
      throw new Error('It is damaged or cut off.');
    });
    if (!value) return new Uint8Array(await new Blob(pieces).arrayBuffer());
    pieces.push(value);
    bytes += value.length;
  }
  throw new Error(`It has more than ${size(FILE_BYTES_MAX)}. Export it in parts.`);
}

/**
 * PowerShell's `>` writes UTF-16.
 * @param {Uint8Array} bytes
 */
function textOf(bytes) {
  const [first, second] = bytes;
  const encoding = first === 0xff || second === 0 ? 'utf-16le' : first === 0xfe || first === 0 ? 'utf-16be' : 'utf-8';
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    throw new Error('It is neither UTF-8 nor UTF-16. Save it as UTF-8.');
  }
}

/**
 * An object with its names in small letters: Consul reads them in any case.
 * @param {unknown} object
 * @returns {Record<string, any>}
 */
function fieldsOf(object) {
  return Object.fromEntries(Object.entries(object || {}).map(([label, value]) => [label.toLowerCase(), value]));
}

/** @param {Blob} file */
async function objectsOf(file) {
  const text = textOf(await unpacked(file));
  if (!text.trim()) throw new Error('It is empty.');
  try {
    // Flags have 64 bits, which a number would round.
    return [JSON.parse(text.replace(/([{,]\s*"flags"\s*:\s*)(\d+)(?=\s*[,}])/gi, '$1"$2"'))].flat().map(fieldsOf);
  } catch {
    const fault = (await import('../core/syntax.js')).faultIn('JSON', text);
    throw new Error(`Invalid JSON${fault ? ` at line ${fault.line}, column ${fault.column}: ${fault.message}` : '.'}`);
  }
}

/**
 * Stricter than `atob`, which takes most plain words for base64.
 * @param {unknown} value
 * @param {string} field
 */
function checkedBase64(value, field) {
  const text = value === null ? '' : typeof value === 'string' ? value.replace(/[\r\n]/g, '') : '?';
  if (text.length % 4 || !/^[A-Za-z\d+/]*={0,2}$/.test(text)) throw new Error(`"${field}" must be in base64.`);
  return btoa(atob(text));
}

/**
 * Puts the name before the message of an error.
 * @template Value
 * @param {string} label
 * @param {() => Value} read
 */
function named(label, read) {
  try {
    return read();
  } catch (error) {
    throw new Error(`${plain(label)}: ${/** @type {Error} */ (error).message}`);
  }
}

/**
 * Of two entries with one name the later counts, as for `consul kv import`.
 * @param {Blob} file
 * @returns {Promise<Key[]>}
 */
export async function readKeys(file) {
  const keys = (await objectsOf(file)).map(({ key, flags, value, ...others }, index) => {
    if (others.h) throw new Error('It has znodes. Import it under “Znodes”.');
    if (!key || typeof key !== 'string') throw new Error(`Entry ${index + 1} has no "key" with a name.`);
    // Only a folder needs no value. Beside unknown fields, an absent one is likely misspelt.
    const given = value === undefined && key.endsWith('/') && !Object.keys(others).length ? '' : value;
    return named(key, () => {
      if (given === undefined) throw new Error('"value" is missing. For an empty value write "value": "".');
      const Flags = String(checkedFlags(String(flags || 0)));
      return { Key: keyName(key), Flags, Value: checkedBase64(given, 'value') };
    });
  });
  return [...new Map(keys.map((one) => [one.Key, one])).values()];
}

/** @param {unknown} acl */
function accessOf(acl) {
  if (!Array.isArray(acl) || !acl.length) throw new Error('"acl" must list at least one entry.');
  return acl.map(fieldsOf).map(({ scheme, id, permissions }) => {
    const words = new Set([permissions].flat());
    const letters = Object.keys(PERMISSIONS).filter((letter) => words.has(PERMISSIONS[letter]));
    if (typeof scheme !== 'string' || typeof id !== 'string' || letters.length < words.size) {
      throw new Error(`"acl" needs "scheme", "id", and "permissions" among ${Object.values(PERMISSIONS).join(', ')}.`);
    }
    return { Scheme: scheme, ID: id, Permissions: letters.join('') };
  });
}

/**
 * @param {any} value
 * @param {string} field
 * @param {number} least
 * @returns {number | undefined}
 */
function counterOf(value, field, least) {
  if (value === undefined || value === null) return undefined;
  if (Number.isInteger(value) && value >= least && value < 2 ** 31) return value;
  throw new Error(`"${field}" must be a whole number from ${least} to ${2 ** 31 - 1}.`);
}

/** @param {unknown} quota */
function quotaOf(quota) {
  const parts = [quota || []].flat().map(fieldsOf);
  return parts.map(({ name: Name, data, acl }, index) => {
    if (!QUOTA_NAMES.includes(Name) || (index > 0 && parts[index - 1].name >= Name)) {
      throw new Error('The names in "quota" are "", zookeeper_limits and zookeeper_stats, in this order.');
    }
    return { Name, Data: checkedBase64(data, 'data'), ACL: accessOf(acl) };
  });
}

/**
 * Parents come first. As in ZooNavigator, the nesting and the last part of each path give the names.
 * @param {Blob} file
 * @returns {Promise<Znode[]>}
 */
export async function readZnodes(file) {
  const found = new Map();
  const queue = (await objectsOf(file)).map((tree) => ({ tree, above: '/', parent: '' }));
  for (const { tree, above, parent } of queue) {
    if (tree.key) throw new Error('It has keys. Import it under “Keys”.');
    const { path, data, acl, isnull, kind, ttlmilliseconds: ttl, version, sequence, quota } = fieldsOf(tree.h);
    if (typeof path !== 'string') throw new Error(`An entry in ${plain(above)} has no "h" with a "path".`);
    const Path = childOf(above, path.slice(path.lastIndexOf('/') + 1));
    for (const child of [tree.t || []].flat()) queue.push({ tree: fieldsOf(child), above: Path, parent: path });
    const isRoot = path === '/' && !parent;
    named(path, () => {
      if (!isRoot && /\/\.{0,2}$|\p{Cc}/u.test(Path)) throw new Error('A znode cannot have this name.');
      if (parent && path.includes('/') && parentOf(path) !== parent) {
        throw new Error(`It is nested in ${plain(parent)}, but is not its child.`);
      }
      if (found.has(Path)) throw new Error('It is in the file twice.');
      if (kind === 'ttl' ? !Number.isInteger(ttl) : ttl || (kind && !['persistent', 'container'].includes(kind))) {
        throw new Error('"kind" must be persistent, container, or ttl with "ttlMilliseconds".');
      }
      const Data = checkedBase64(isRoot ? data || '' : data, 'data') || (isnull || data === null ? null : '');
      const kinds = { ZnodeKind: kind || undefined, TTLMilliseconds: ttl || undefined };
      const [Version, Sequence] = [counterOf(version, 'version', -(2 ** 31)), counterOf(sequence, 'sequence', 0)];
      const ACL = isRoot && !acl ? [] : accessOf(acl);
      found.set(Path, { Path, Data, ACL, ...kinds, Version, Sequence, Quota: quotaOf(quota) });
    });
  }
  return [...found.values()];
}
