// The paths, kinds and access lists of znodes.

import { h } from '../core/dom.js';
import { duration, name, plain } from '../core/format.js';
import { znodeUser } from '../widgets/account.js';

/** @typedef {{Scheme: string, ID: string, Permissions: string}} Access An entry of an access list. */

/** @type {Record<string, string>} */
export const PERMISSIONS = { c: 'create', d: 'delete', r: 'read', w: 'write', a: 'admin' };

export const QUOTA_ROOT = '/zookeeper/quota';
/** The znodes of a quota: its folder, and that folder's children for the limits and the usage. */
export const QUOTA_NAMES = ['', 'zookeeper_limits', 'zookeeper_stats'];

/** @param {string} path */
export function parentOf(path) {
  return path.slice(0, path.lastIndexOf('/')) || '/';
}

/**
 * @param {string} path
 * @param {string} child
 */
export function childOf(path, child) {
  return `${path === '/' ? '' : path}/${child}`;
}

/**
 * Without the admin permission, hashes are shown as x.
 * @param {Access} access
 */
export function isMasked({ Scheme, ID }) {
  return Scheme === 'digest' && ID.endsWith(':x');
}

/** @param {Access} access */
export function accessLine({ Scheme, ID, Permissions }) {
  const words = Permissions.length === 5 ? 'all' : [...Permissions].map((letter) => PERMISSIONS[letter]).join(', ');
  return [h('code', name(`${Scheme}:${ID}`)), ' ', h('span.muted', words || 'nothing')];
}

/**
 * @param {string} kind
 * @param {number} [ttl] In milliseconds.
 */
export function kindText(kind, ttl) {
  return ttl ? `TTL of ${duration(ttl)}` : kind;
}

/** The access lists on offer for a new znode. */
export function accessChoices() {
  const all = (/** @type {string} */ Scheme, /** @type {string} */ ID) => [{ Scheme, ID, Permissions: 'cdrwa' }];
  const choices = [{ access: 'open', label: 'Every ZooKeeper client', list: all('world', 'anyone') }];
  if (znodeUser()) choices.unshift({ access: 'private', label: `Only ${plain(znodeUser())}`, list: all('auth', '') });
  return choices;
}
