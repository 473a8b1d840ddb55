/** Mistakes that are planted in the model and in the real code, to show that the checks can fail. */
export const plantedFaults = [
  'a successor does not fence',
  'a transfer lacks the state of its bundles',
  'a transfer does not wait for accepted batches',
  'the old leader collects the segments of a transfer',
  'a transfer is deleted before its bundles are settled',
  'settled when one checkpoint has the bundle, not both',
  'settled while a checkpoint refers to another lane',
  'a lane is emptied before its bundles are settled',
  'a checkpoint claims bundles that have not arrived',
] as const

/** These need a scope with a lock. */
export const plantedSkipFaults = [
  'segments are acknowledged while their skip is being recorded',
  'segments are written again before the journal has their skip',
  'the search for the end of a lane begins before its last skip',
] as const

export type PlantedFault = (typeof plantedFaults | typeof plantedSkipFaults)[number]
