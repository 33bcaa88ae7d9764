// Saves a folder of keys or a subtree of znodes as a file.

import { fromText } from '../core/bytes.js';
import { h } from '../core/dom.js';
import { count, name, size } from '../core/format.js';
import { FILE_BYTES_MAX, keysText, znodesText } from '../data/archive.js';
import { REPLACEMENT, needsToken, readFolder } from '../data/batches.js';
import { completeExport, isOpen, readSubtree, readZnode } from '../data/subtree.js';
import { isMasked } from '../data/znodes.js';
import { announce, ask } from '../widgets/dialog.js';
import { download } from '../widgets/value.js';
import { previewOf, refusalView, skipsView } from './preview.js';

/** @param {string} folder */
export async function exportFolder(folder) {
  const { entries, isFiltered } = await readFolder(folder);
  if (isFiltered) throw new Error('Nothing was exported: the folder has keys that your token may not read.');
  if (await needsToken(folder)) throw new Error('Nothing was exported: sign in with a token that may read all keys.');
  if (entries.some(({ Key }) => Key.includes(REPLACEMENT))) {
    throw new Error('Nothing was exported: the folder has names that are no UTF-8. Use roost snapshot save.');
  }
  download(fromText(keysText(entries)), `${folder.slice(0, -1) || 'keys'}.json`);
  announce(`Exported ${count(entries.length, 'key')}.`);
}

/** @param {string} path */
export function askToExportSubtree(path) {
  let [read, bytes] = [0, 0];
  const preview = previewOf(async (signal) => {
    const { znodes, skips } = await readSubtree({ path }, signal, (znode) => {
      read++;
      bytes += JSON.stringify(znode).length;
      if (bytes > FILE_BYTES_MAX) throw new Error(`It has more than ${size(FILE_BYTES_MAX)}. Export it in parts.`);
    });
    for (const { Path, Stat } of znodes) if (Stat.EphemeralOwner) skips.push({ Path, Reason: 'it is ephemeral' });
    if (znodes.length) skips.push(...(await completeExport(znodes, signal)));
    const servers = path === '/' && (await readZnode('/zookeeper', signal));
    if (path === '/' && !(servers && isOpen(servers.ACL))) {
      skips.push({ Path: '/zookeeper', Reason: 'the servers keep it, with its access list' });
    }
    const kept = znodes.filter(({ Stat }) => !Stat.EphemeralOwner);
    const masked = kept.flatMap(({ Path, ACL, Quota = [] }) => {
      const entries = [...ACL, ...Quota.flatMap((/** @type {{ACL: object[]}} */ part) => part.ACL)];
      return entries.some(isMasked) ? { Path, Reason: 'you are no admin' } : [];
    });
    return { amount: kept.length, skips, masked, file: fromText(znodesText(kept)) };
  });
  preview.look();
  ask({
    title: ['Export ', name(path)],
    body: () => {
      if (preview.error) return refusalView('It cannot be exported.', preview.error);
      if (!preview.value) return h('p.loading', `Read ${count(read, 'znode')}…`);
      const { amount, skips, masked, file } = preview.value;
      return [
        h('p', `The file has ${count(amount, 'znode')} in ${size(file.length)}.`),
        h('p', 'It keeps their data, access lists, versions, sequence counters and quotas.'),
        h('p.muted', 'It is in ZooNavigator’s format. The znodes were read in pages, not at one moment.'),
        skipsView('These are left out:', skips),
        skipsView('These access lists lack their hashes, and cannot be imported:', masked),
      ];
    },
    verb: 'Save',
    isRefused: () => !preview.value || !preview.value.amount,
    closed: preview.cancel,
    act: async () => {
      const { amount, file } = /** @type {NonNullable<typeof preview.value>} */ (preview.value);
      download(file, `${path.slice(1) || 'znodes'}.json`);
      return `Exported ${count(amount, 'znode')}.`;
    },
  });
}
