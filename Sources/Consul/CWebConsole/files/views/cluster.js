// What an operator does with the cluster as a whole: autopilot, snapshots, the keyring and the log.

import { call, get, send, server } from '../core/api.js';
import { fromBase64, toBase64, toName } from '../core/bytes.js';
import { h } from '../core/dom.js';
import { count, name, number, size, time, visible } from '../core/format.js';
import { use, useJSON } from '../core/live.js';
import { link, znodeLink } from '../core/route.js';
import { logPanel } from '../panels/log.js';
import { may } from '../widgets/account.js';
import { ask } from '../widgets/dialog.js';
import { copyButton, download } from '../widgets/value.js';
import {
  button,
  checkbox,
  empty,
  facts,
  field,
  heading,
  loaded,
  notice,
  panel,
  status,
  table,
  tabs,
} from '../widgets/widgets.js';

/** @typedef {import('../core/dom.js').Child} Child */

const RULES_PATH = 'operator/autopilot/configuration';
const CLEANUP = 'Remove dead servers';
const RULES = Object.entries({
  MinQuorum: 'Fewest voters',
  LastContactThreshold: 'Longest time without contact',
  MaxTrailingLogs: 'Most entries behind',
  ServerStabilizationTime: 'Healthy before it votes',
});
const ENSEMBLE_PATH = '/zookeeper/config';
const SERVER_LINE = /^server\.(-?\d+)=(.*):(participant|observer)(?:;(.*))?$/gm;
const KEY_BYTES = 32;
const KEY_CHARACTERS_SHOWN = 4;

/** @param {any} old */
function askForRules(old) {
  const rules = { ...old };
  const counts = RULES.map(([one]) => one).filter((one) => typeof old[one] === 'number');
  ask({
    title: 'Autopilot’s rules',
    body: () => [
      checkbox(CLEANUP, rules.CleanupDeadServers, (isOn) => Object.assign(rules, { CleanupDeadServers: isOn })),
      RULES.map(([one, label]) => {
        return field(label, rules, one, { required: true, ...(counts.includes(one) && { type: 'number', min: 0 }) });
      }),
      h('p.muted', 'Saved rules apply to all members, in place of the servers’ settings.'),
    ],
    verb: 'Save',
    act: async () => {
      for (const one of counts) rules[one] = Number(rules[one]);
      const isDone = await call('PUT', RULES_PATH, { query: { cas: old.ModifyIndex }, body: JSON.stringify(rules) });
      if (!isDone) throw new Error('Not saved: somebody has changed them meanwhile. Cancel, and look at them again.');
      return 'Saved.';
    },
  });
}

/** @param {any} state */
function healthTable({ Servers, FailureTolerance }) {
  const rows = Object.values(Servers)
    .sort((one, other) => one.Name.localeCompare(other.Name))
    .map(({ ID, Name, Healthy, Status, StableSince, LastContact, LastIndex }) => ({
      key: ID,
      cells: [
        h('b', name(Name)),
        Healthy ? status('passing', 'healthy') : status('critical', 'unhealthy'),
        time(StableSince),
        h('span', { class: Status === 'leader' && 'tag accent' }, Status),
        LastContact,
        LastIndex ? String(LastIndex) : '–',
      ],
    }));
  const outlook = FailureTolerance
    ? `survives the loss of ${count(FailureTolerance, 'voter')}`
    : 'loses its quorum if a voter fails';
  return [
    table(['Server', 'Health', 'Since', 'Role', 'Last contact#', 'Index#'], rows),
    h('p.bar.muted', `The cluster ${outlook}.`),
  ];
}

/** @param {any} znode */
function ensembleTable({ Data }) {
  const rows = [...toName(fromBase64(Data || '')).matchAll(SERVER_LINE)].map(([, id, peers, role, clients]) => ({
    key: id,
    cells: [h('b', `server.${id}`), role, h('code', name(peers)), clients ? h('code', name(clients)) : 'not listed'],
  }));
  if (!rows.length) return empty('No servers are listed', 'This is a single server, or an upgrade is unfinished.');
  return table(['Server', 'Role', 'For peers', 'For clients'], rows);
}

function serverPanels() {
  const rules = useJSON(RULES_PATH);
  return [
    panel(
      'Health by autopilot',
      h('a', { href: link('overview') }, 'Change the leader or the members'),
      loaded(useJSON('operator/autopilot/state'), healthTable),
    ),
    panel(
      'Autopilot’s rules',
      rules.value && may('operator', 'write') && button('Edit', () => askForRules(rules.value)),
      loaded(rules, (value) =>
        facts([
          [CLEANUP, value.CleanupDeadServers ? 'yes' : 'no'],
          ...RULES.map(([one, label]) => /** @type {[string, Child]} */ ([label, value[one]])),
        ]),
      ),
    ),
    panel(
      'ZooKeeper’s ensemble',
      h('a', { href: znodeLink(ENSEMBLE_PATH) }, ENSEMBLE_PATH),
      loaded(useJSON('roost/znode', { path: ENSEMBLE_PATH }), ensembleTable),
    ),
  ];
}

function askToSave() {
  ask({
    title: 'Save a snapshot?',
    body: () => [
      h('p', 'The file has all data and the secrets of all tokens. Keep it as you keep them.'),
      server.isStale && notice('warning', 'Without a leader it has one server’s state, which may be behind.'),
    ],
    verb: 'Save',
    act: async (signal) => {
      const response = await send('GET', 'snapshot', { query: { stale: server.isStale }, signal });
      const file = await response.blob();
      download(file, `roost-${response.headers.get('X-Consul-Index')}.snap`);
      return `Saved ${size(file.size)}.`;
    },
  });
}

/**
 * What the last restore has said, which is too much for an announcement.
 * @type {Child}
 */
let restored = null;

function askToRestore() {
  /** @type {{file?: File, word: string}} */
  const state = { word: '' };
  const onchange = (/** @type {{target: {files: FileList}}} */ { target }) => (state.file = target.files[0]);
  restored = null;
  ask({
    title: 'Restore a snapshot?',
    body: () => [
      h('label.field', h('span', 'File'), h('input', { type: 'file', required: true, onchange })),
      notice(
        'warning',
        'Every write since the snapshot is lost. Sessions keep their locks, and deleted tokens stay deleted. ',
        'Once the file is sent, Cancel no longer stops it.',
      ),
      field('Type “restore” to confirm', state, 'word', { required: true, pattern: 'restore' }),
    ],
    verb: 'Restore',
    isDangerous: true,
    act: async (signal) => {
      const { headers } = await send('PUT', 'snapshot', { body: state.file, signal });
      const leftOut = headers.get('X-Roost-Left-Out');
      restored = notice(
        leftOut ? 'warning' : 'passing',
        `Restored at index ${headers.get('X-Consul-Index')}.`,
        leftOut && [' Left out: ', visible(leftOut), '.'],
      );
      return 'Restored.';
    },
  });
}

function snapshotPanels() {
  const mayUse = may('acl', 'write');
  return [
    mayUse === false && notice('unknown', 'Snapshots need a token with ', h('code', 'acl = "write"'), '.'),
    restored,
    panel(
      'Save',
      mayUse && button('Save a snapshot', askToSave, { class: 'primary' }),
      h(
        'p.text',
        'One file with keys, znodes, sessions, the catalog and tokens. The browser holds all of it first; ',
        ['for gigabytes, and for regular backups, use ', h('code', 'roost snapshot save'), '.'],
      ),
    ),
    panel(
      'Restore',
      mayUse && button('Restore a snapshot', askToRestore),
      h('p.text', 'Replaces the cluster’s data, and keeps its members. A snapshot of Consul leaves the znodes alone.'),
    ),
  ];
}

const KEY_CHANGES = {
  POST: ['Install', 'Installed.', 'Nodes accept it beside the others. Use it once all of them have it.'],
  PUT: ['Use', 'It is the primary key.', 'Nodes authenticate with it. The others stay accepted.'],
  DELETE: ['Remove', 'Removed.', 'A node that has only this key can no longer connect.'],
};

/** @param {string} key */
function shortened(key) {
  return `${key.slice(0, KEY_CHARACTERS_SHOWN)}…`;
}

/**
 * @param {keyof typeof KEY_CHANGES} method
 * @param {string} [key]
 */
function askToChangeKey(method, key = '') {
  const [verb, done, effect] = KEY_CHANGES[method];
  const state = { key };
  ask({
    title: key ? `${verb} the key ${shortened(key)}?` : 'Install a key',
    body: () => [h('p', effect), !key && field('Key, or nothing for a random one', state, 'key', { type: 'password' })],
    verb,
    isDangerous: method === 'DELETE',
    act: async () => {
      // Kept, so that a second try installs no second key.
      state.key = state.key.trim() || toBase64(crypto.getRandomValues(new Uint8Array(KEY_BYTES)));
      await call(method, 'operator/keyring', { body: JSON.stringify({ Key: state.key }) });
      return done;
    },
  });
}

/** The key that the reader has asked to see, until the view is left. */
let revealed = '';

window.addEventListener('hashchange', () => ([revealed, restored] = ['', null]));

/** @param {any[]} pools Only that of the LAN has all nodes. */
function keyTable(pools) {
  const { Keys, PrimaryKeys, NumNodes } = pools.find((one) => !one.WAN);
  const rows = Object.keys(Keys).map((key) => {
    const [users, isShown] = [(PrimaryKeys || {})[key] || 0, key === revealed];
    const action = (/** @type {string} */ verb, /** @type {() => unknown} */ act) =>
      button(verb, act, { class: 'quiet', 'aria-label': `${verb}: ${shortened(key)}` });
    const cells = [
      h('code', isShown ? key : shortened(key)),
      users > 0 && h('span.tag.accent', users < NumNodes ? `primary on ${number(users)}` : 'primary'),
      status(Keys[key] < NumNodes ? 'warning' : 'passing', `${number(Keys[key])} of ${count(NumNodes, 'node')}`),
      h(
        'span.actions',
        isShown && copyButton(key),
        action(isShown ? 'Hide' : 'Show', () => (revealed = isShown ? '' : key)),
        may('keyring', 'write') && [
          users < NumNodes && action('Use', () => askToChangeKey('PUT', key)),
          !users && action('Remove', () => askToChangeKey('DELETE', key)),
        ],
      ),
    ];
    return { key, cells };
  });
  return table(['Key', 'Role', 'Installed on', 'Change#'], rows);
}

function keyringPanel() {
  const ring = use('costly keyring', (signal) =>
    get('operator/keyring', {}, signal).catch((error) => {
      if (/\(LAN\) error: (\d+)\/\1 nodes.*Keyring is empty/s.test(error.message)) return null;
      throw error;
    }),
  );
  if (ring.error && ring.error.message.includes('must run against a server')) {
    const advice = 'Its connection to the servers has neither a key nor TLS. Open the console of a server.';
    return h('section.panel', empty('This agent gets no keyring', advice));
  }
  const none = empty('The cluster has no key', '“TLS” in the manual says how to give it one.');
  return panel(
    'Peer keys',
    ring.value && may('keyring', 'write') && button('Install a key', () => askToChangeKey('POST')),
    loaded(ring, (pools) => (pools ? keyTable(pools) : none)),
  );
}

/** @type {[string, string, (query: import('../core/route.js').Route['query']) => Child][]} */
const PARTS = [
  ['', 'Servers', serverPanels],
  ['snapshots', 'Snapshots', snapshotPanels],
  ['keyring', 'Keyring', keyringPanel],
  ['log', 'Log', logPanel],
];

/** @param {import('../core/route.js').Route} route */
export function clusterView(route) {
  const [part, , content] = PARTS.find(([one]) => one === route.name) || PARTS[0];
  const choices = tabs(
    'Part',
    PARTS.map(([one, title]) => [title, link('cluster', one), one === part]),
  );
  return [heading('Cluster', null, choices), h('div.view', { key: part }, content(route.query))];
}
