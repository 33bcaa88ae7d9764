// Tokens, policies and roles.

import { call, get, hasStatus, ifFound, stored } from '../core/api.js';
import { h } from '../core/dom.js';
import { name, time, visible } from '../core/format.js';
import { use, useJSON } from '../core/live.js';
import { go, link } from '../core/route.js';
import { explainPanel } from '../panels/explain.js';
import { host, may, useOwnToken } from '../widgets/account.js';
import { ask } from '../widgets/dialog.js';
import { icon } from '../widgets/icons.js';
import { code, copyButton } from '../widgets/value.js';
import {
  button,
  checkbox,
  empty,
  facts,
  field,
  heading,
  loaded,
  notice,
  pagedTable,
  panel,
  search,
  tabs,
} from '../widgets/widgets.js';

/** @typedef {import('../core/route.js').Route} Route */
/** @typedef {{list: string, noun: string, title: string, advice: string}} Kind */

/** @type {Kind[]} */
const KINDS = [
  { list: 'tokens', noun: 'token', title: 'Tokens', advice: 'Give each program a token of its own.' },
  {
    list: 'policies',
    noun: 'policy',
    title: 'Policies',
    advice: 'A policy is a list of rules, which tokens and roles link.',
  },
  { list: 'roles', noun: 'role', title: 'Roles', advice: 'A role is a set of policies that several tokens share.' },
];
const BUILT_IN = /^00000000-0000-0000-0000-00000000000[12]$/;
const EXAMPLE_RULES = 'key_prefix "app/" {\n  policy = "read"\n}\n';
const LIFETIMES = { '': 'never', '1h': 'in an hour', '8h': 'in 8 hours', '24h': 'in a day', '720h': 'in 30 days' };

/** The secret of the token that was just created, until the reader leaves its view. */
let fresh = { accessor: '', secret: '' };

window.addEventListener('hashchange', () => {
  if (!location.hash.includes(fresh.accessor)) fresh = { accessor: '', secret: '' };
});

/** @param {any} item */
function idOf(item) {
  return item.AccessorID || item.ID;
}

/** @param {any} item */
function titleOf(item) {
  return item.Name || item.Description || idOf(item);
}

/**
 * What a token or a role has its rights from.
 * @param {any} item
 */
function grants(item) {
  /**
   * @param {string} member
   * @param {(one: any) => import('../core/dom.js').Child} show
   */
  const each = (member, show) => (item[member] || []).map(show);
  const all = [
    ...each('Policies', ({ ID, Name }) => h('a.tag', { href: link('access', `policies/${ID}`) }, name(Name))),
    ...each('Roles', ({ ID, Name }) => h('a.tag', { href: link('access', `roles/${ID}`) }, 'role ', name(Name))),
    ...each('ServiceIdentities', ({ ServiceName }) => h('span.tag', 'service ', name(ServiceName))),
    ...each('NodeIdentities', ({ NodeName }) => h('span.tag', 'node ', name(NodeName))),
    ...each('TemplatedPolicies', ({ TemplateName, TemplateVariables }) => {
      return h('span.tag', name(`${TemplateName} ${TemplateVariables ? TemplateVariables.Name : ''}`));
    }),
  ];
  return all.length ? h('span.tags', all) : h('span.muted', 'none');
}

/**
 * @param {any} item
 * @param {'Policies' | 'Roles'} member
 */
function linkChoices(item, member) {
  const linked = /** @type {{ID: string}[]} */ (item[member] || []);
  return loaded(
    useJSON(`acl/${member.toLowerCase()}`),
    (all) =>
      all.length > 0 &&
      h(
        'fieldset',
        h('legend', member),
        all.map((/** @type {any} */ { ID, Name }) =>
          h(
            'div',
            { key: ID },
            checkbox(
              name(Name),
              linked.some((one) => one.ID === ID),
              (isOn) => {
                item[member] = [...linked.filter((one) => one.ID !== ID), ...(isOn ? [{ ID }] : [])];
              },
            ),
          ),
        ),
      ),
  );
}

/**
 * The fields for the identities of a token or a role, and what they make of them. An identity that
 * stays keeps its datacenters.
 * @param {any} item
 */
function identityForm(item) {
  /** @type {any[][]} */
  const [services, nodes] = [item.ServiceIdentities || [], item.NodeIdentities || []];
  const state = {
    services: [...new Set(services.map((one) => one.ServiceName))].join(', '),
    nodes: [...new Set(nodes.map((one) => one.NodeName))].join(', '),
  };
  /**
   * @param {string} text
   * @param {any[]} old
   * @param {string} member
   * @param {object} [rest] Of a new one.
   */
  const listed = (text, old, member, rest) =>
    [...new Set(text.split(/[\s,]+/).filter(Boolean))].flatMap((word) => {
      const kept = old.filter((one) => one[member] === word);
      return kept.length ? kept : [{ [member]: word, ...rest }];
    });
  return {
    fields: () => [
      field('Service identities', state, 'services', { placeholder: 'web, api' }),
      field('Node identities', state, 'nodes', { placeholder: 'app-1' }),
      h('small', 'An identity lets that service, or the agent of that node, register itself and discover others.'),
    ],
    members: () => ({
      ServiceIdentities: listed(state.services, services, 'ServiceName'),
      NodeIdentities: listed(state.nodes, nodes, 'NodeName', { Datacenter: host.Datacenter }),
    }),
  };
}

/**
 * Only a new token can be given one.
 * @param {any} token
 */
function expiryField(token) {
  const oninput = (/** @type {{target: HTMLSelectElement}} */ { target }) => {
    token.ExpirationTTL = target.value || undefined;
  };
  const options = Object.entries(LIFETIMES).map(([value, label]) => h('option', { value }, label));
  return h('label.field', h('span', 'Expires'), h('select', { oninput }, options));
}

/**
 * What the form does not show is sent back as it was read.
 * @param {Kind} kind
 * @param {any} [old]
 */
function askToWrite({ list, noun }, old) {
  const item = {
    Description: '',
    ...(noun === 'token' ? {} : { Name: '' }),
    ...(noun === 'policy' ? { Rules: EXAMPLE_RULES } : {}),
    ...old,
  };
  const path = old ? `acl/${noun}/${idOf(old)}` : `acl/${noun}`;
  if (old) delete item.SecretID;
  const identities = noun !== 'policy' && identityForm(item);
  /** The rules that the server has warned of, and whether the reader means them. */
  let doubt = { rules: '', isMeant: false, isRaised: false };
  const isDoubted = () => doubt.isRaised && doubt.rules === item.Rules;
  ask({
    title: `${old ? 'Edit' : 'New'} ${noun}`,
    isWide: noun === 'policy',
    body: () => [
      noun !== 'token' && field('Name', item, 'Name', { required: true }),
      field('Description', item, 'Description'),
      noun === 'policy' ? field('Rules', item, 'Rules', { rows: 12 }) : linkChoices(item, 'Policies'),
      isDoubted() &&
        checkbox('Store these rules all the same', doubt.isMeant, (isOn) => {
          doubt.isMeant = isOn;
        }),
      noun === 'token' && linkChoices(item, 'Roles'),
      identities && identities.fields(),
      noun === 'token' && !old && expiryField(item),
    ],
    verb: old ? 'Save' : 'Create',
    act: async () => {
      const rules = item.Rules;
      const isChecked = rules !== (old && old.Rules) && !(isDoubted() && doubt.isMeant);
      const query = { cas: old && old.ModifyIndex, 'unless-doubtful': isChecked };
      const body = JSON.stringify({ ...item, ...(identities && identities.members()) });
      const saved = await call('PUT', path, { query, body }).catch((error) => {
        if (hasStatus(error, 409)) {
          throw new Error(`Not saved: somebody has changed this ${noun} meanwhile. Cancel, and look at it again.`);
        }
        if (hasStatus(error, 400) && error.message.startsWith('Doubtful rules')) {
          doubt = { rules, isMeant: false, isRaised: true };
        }
        throw error;
      });
      if (old) return 'Saved.';
      if (noun === 'token') fresh = { accessor: saved.AccessorID, secret: saved.SecretID };
      go(link('access', `${list}/${idOf(saved)}`));
      return 'Created.';
    },
  });
}

/**
 * @param {Kind} kind
 * @param {any} item
 */
function askToDelete({ list, noun }, item) {
  ask({
    title: [`Delete the ${noun} `, name(titleOf(item)), '?'],
    body: () => [
      h(
        'p',
        noun === 'token' ? 'Programs that use it are refused at once.' : 'Tokens that link it lose its rules at once.',
        ' This cannot be undone.',
      ),
      item.SecretID === stored('token') && notice('warning', 'You are signed in with this token.'),
    ],
    verb: 'Delete',
    isDangerous: true,
    act: async () => {
      await call('DELETE', `acl/${noun}/${idOf(item)}`);
      go(link('access', list));
      return 'Deleted.';
    },
  });
}

/** @param {any} item */
function description(item) {
  return facts([
    [item.AccessorID ? 'Accessor ID' : 'ID', h('code', idOf(item))],
    ['Description', item.Name && item.Description && name(item.Description)],
    ['Rights from', item.Rules === undefined && grants(item)],
    ['Only in', (item.Datacenters || []).join(', ')],
    ['Login by', item.AuthMethod],
    ['Created', item.CreateTime && time(item.CreateTime)],
    ['Expires', item.ExpirationTime && time(item.ExpirationTime)],
  ]);
}

/**
 * @param {Kind} kind
 * @param {string} id
 * @param {Route['query']} query
 */
function itemView(kind, id, query) {
  const path = `acl/${kind.noun}/${encodeURIComponent(id)}`;
  const resource = use(path, (signal) =>
    ifFound(get(path, {}, signal)).catch((error) => {
      // Consul's answer for a token or a policy that is not there.
      if (/not found|does not exist/.test(error.message)) return null;
      throw error;
    }),
  );
  const item = resource.value;
  return [
    heading(
      name(item ? titleOf(item) : id),
      h('a', { href: link('access', kind.list) }, kind.title),
      item &&
        may('acl', 'write') && [
          !(kind.noun === 'policy' && BUILT_IN.test(id)) && button('Edit', () => askToWrite(kind, item)),
          !BUILT_IN.test(id) && button('Delete', () => askToDelete(kind, item)),
        ],
    ),
    fresh.accessor === id &&
      notice('passing', 'Hand this secret to its program: ', h('code', fresh.secret), ' ', copyButton(fresh.secret)),
    loaded(resource, () =>
      !item
        ? empty(`There is no such ${kind.noun}`, 'It may have been deleted.')
        : [
            h('section.panel', description(item)),
            kind.noun === 'policy' &&
              panel('Rules', null, code('Rules', visible(item.Rules.replace(/\r\n/g, '\n').trim() || '# none'))),
            kind.noun === 'token' && explainPanel(id, query),
          ],
    ),
  ];
}

/**
 * Any token may ask about itself.
 * @param {Route['query']} query
 */
function ownView(query) {
  const { value } = useOwnToken();
  return [
    heading('Your token', h('a', { href: link('access') }, 'Access')),
    value && h('section.panel', description(value)),
    explainPanel(null, query),
  ];
}

/**
 * @param {Kind} kind
 * @param {any[]} all
 * @param {Route['query']} query
 */
function itemTable({ list, noun, advice }, all, { q = '' }) {
  const words = (/** @type {any} */ item) => [
    idOf(item),
    item.Name,
    item.Description,
    ...[...(item.Policies || []), ...(item.Roles || [])].map((one) => one.Name),
  ];
  const found = all
    .filter((item) => words(item).join(' ').toLowerCase().includes(q.toLowerCase()))
    .sort((one, other) => (titleOf(one).toLowerCase() < titleOf(other).toLowerCase() ? -1 : 1));
  if (!found.length) return q ? empty('Nothing matches', 'Change the search.') : empty(`No ${list} yet`, advice);
  const columns = { token: ['Token', 'Accessor ID', 'Rights from', 'Expires'], policy: ['Policy', 'Description'] }[
    noun
  ] || ['Role', 'Description', 'Rights from'];
  return pagedTable(columns, found, (item) => ({
    key: idOf(item),
    cells: [
      h('b', h('a', { href: link('access', `${list}/${idOf(item)}`) }, name(titleOf(item)))),
      item.AccessorID ? h('code', item.AccessorID) : name(item.Description),
      grants(item),
      item.ExpirationTime ? time(item.ExpirationTime) : 'never',
    ].slice(0, columns.length),
  }));
}

/** @param {Route} route */
export function accessView({ name: path, query }) {
  if (!host.ACLsEnabled) {
    return [
      heading('Access'),
      h(
        'section.panel',
        empty(
          'ACLs are off: every client may do everything',
          [
            'To require tokens, add this to each server’s roost.json, or start it with --acl-enabled true. ',
            'Clients without a token keep working until you deny by default. “Tokens” in the manual has all steps.',
          ],
          '{"aclEnabled": true, "aclDefaultPolicy": "allow"}',
        ),
      ),
    ];
  }
  const [list, id] = path.split('/');
  const kind = KINDS.find((one) => one.list === list) || KINDS[0];
  if (list === 'self') return ownView(query);
  if (id) return itemView(kind, id, query);
  return [
    heading(
      'Access',
      null,
      h('a.button', { href: link('access', 'self') }, 'What may I do?'),
      may('acl', 'write') && button([icon('plus'), `New ${kind.noun}`], () => askToWrite(kind), { class: 'primary' }),
    ),
    h(
      'section.panel',
      h(
        'header',
        tabs(
          'List',
          KINDS.map((one) => [one.title, link('access', one.list), one === kind]),
        ),
        search(`Search ${kind.list}`),
      ),
      loaded(useJSON(`acl/${kind.list}`), (all) => itemTable(kind, all, query)),
    ),
  ];
}
