// What the import of a file of keys writes.

import { readKeys } from '../data/archive.js';
import { inBatches, readFolder } from '../data/batches.js';
import { lineageOfKey } from '../data/keys.js';
import { inParallel } from '../data/subtree.js';
import { commonFolder } from '../data/tree.js';

/** @type {import('./import.js').Importer<import('../data/archive.js').Key>} */
export const importer = {
  source: 'File of “Export” or of consul kv export',
  read: readKeys,
  target: (items, folder) => (items.every(({ Key }) => Key.startsWith(folder)) ? '' : folder),
  plan: async (items, { target }, signal) => {
    const prefix = target.trim().replace(/\/?$/, '/').replace(/^\/+/, '');
    const names = items.map(({ Key }) => prefix + Key);
    const common = commonFolder({ noun: 'key', lineage: lineageOfKey }, names);
    const places = [...new Set(names.map((key) => common || lineageOfKey(key)[1] || key))];
    const folders = await inParallel(places, signal, (place) => readFolder(place, signal));
    const present = new Map(folders.flatMap(({ entries }) => entries).map((entry) => [entry.Key, entry]));
    return items.flatMap(({ Value, Flags }, place) => {
      const step = { Action: 'create', Key: names[place], Value, Flags, index: 0 };
      const now = present.get(step.Key);
      if (!now) return step;
      if ((now.Value || '') === Value && now.Flags === Flags) return [];
      const Reason = now.Session && 'it is locked';
      return { ...step, Action: 'set', Current: now.Value, CurrentFlags: now.Flags, index: now.ModifyIndex, Reason };
    });
  },
  write: (steps, job) =>
    inBatches(job, 'written', steps, ({ Key = '', Value, Flags, index }) => [
      { Verb: 'cas', Key, Value, Flags, Index: index },
    ]),
  warnings: () => [],
};
