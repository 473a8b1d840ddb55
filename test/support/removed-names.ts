/** Settings and metrics of earlier releases that were removed on purpose. Only the pages about upgrades may still name them. */
export const removedNames: ReadonlySet<string> = new Set(['table.kernels.enable', 'bayou_kernel_fault'])
