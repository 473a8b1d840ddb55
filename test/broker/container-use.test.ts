import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { containerLimit, containerUse, cpuQuota } from '../../src/runtime/container-use.ts'

function rootWith(t, files) {
  const root = mkdtempSync(join(tmpdir(), 'bayou-cgroup-'))
  t.after(() => rmSync(root, { recursive: true }))
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text)
  }
  return root
}

const useIn = (t, files) => containerUse(4096, rootWith(t, files))?.()
const limitIn = (t, files) => containerLimit(rootWith(t, files))
const NO_LIMIT = '9223372036854771712'

test('a reservation is no limit', t => {
  const v1 = { 'proc/self/cgroup': '4:memory:/docker/abc\n', 'sys/fs/cgroup/memory/memory.soft_limit_in_bytes': '256\n' }
  assert.equal(limitIn(t, { ...v1, 'sys/fs/cgroup/memory/memory.limit_in_bytes': '4096\n' }), 4096)
  assert.equal(limitIn(t, { ...v1, 'sys/fs/cgroup/memory/memory.limit_in_bytes': NO_LIMIT }), null)
  assert.equal(limitIn(t, { 'proc/self/cgroup': '0::/\n', 'sys/fs/cgroup/memory.max': 'max\n', 'sys/fs/cgroup/memory.low': '256\n' }), null)
  assert.equal(limitIn(t, {}), null)
})

test('the limit of an ancestor counts, with the use of all that share it', t => {
  const v2 = {
    'proc/self/cgroup': '0::/slice/task/broker\n',
    'sys/fs/cgroup/slice/memory.max': '4096\n',
    'sys/fs/cgroup/slice/memory.stat': 'anon 300\n',
    'sys/fs/cgroup/slice/task/memory.max': 'max\n',
    'sys/fs/cgroup/slice/task/broker/memory.max': '8192\n',
    'sys/fs/cgroup/slice/task/broker/memory.stat': 'anon 100\n',
  }
  assert.deepEqual([limitIn(t, v2), useIn(t, v2)], [4096, 300])
  const v1 = {
    'proc/self/cgroup': '4:memory:/task/broker\n',
    'sys/fs/cgroup/memory/memory.limit_in_bytes': NO_LIMIT,
    'sys/fs/cgroup/memory/memory.stat': 'hierarchical_memory_limit 4096\ntotal_rss 100\n',
  }
  assert.deepEqual([limitIn(t, v1), useIn(t, v1)], [4096, 100])
})

test('the use of a container is that of the cgroup with its limit, without the page cache', t => {
  const v2 = {
    'proc/self/cgroup': '0::/pod\n',
    'sys/fs/cgroup/pod/memory.max': '4096\n',
    'sys/fs/cgroup/pod/memory.stat': 'anon 100\nfile 2000\nsock 3\nshmem 20\nanon_thp 64\ninactive_anon 90\n',
  }
  assert.equal(useIn(t, v2), 123)
  assert.equal(useIn(t, { ...v2, 'sys/fs/cgroup/pod/memory.max': 'max\n' }), undefined)
  const v1 = {
    'proc/self/cgroup': '4:memory:/docker/abc\n0::/\n',
    'sys/fs/cgroup/memory/memory.limit_in_bytes': '4096\n',
    'sys/fs/cgroup/memory/memory.stat': 'rss 50\ntotal_cache 2000\ntotal_rss 100\ntotal_rss_huge 64\ntotal_shmem 20\n',
  }
  assert.equal(useIn(t, v1), 120)
})

test('--max-old-space-size sets the heap of the broker, and threads keep their own limits', () => {
  const heapMiB = "Math.round(require('node:v8').getHeapStatistics().heap_size_limit / 2 ** 20)"
  const program = `require(${JSON.stringify(join(import.meta.dirname, '../../src/runtime/heap-flags.ts'))}).tuneHeap()
    console.log(${heapMiB})
    new (require('node:worker_threads').Worker)("console.log(${heapMiB})", { eval: true, resourceLimits: { maxOldGenerationSizeMb: 256 } })`
  const env = { ...process.env, NODE_OPTIONS: '--max-old-space-size=2048' }
  const [main, thread] = execFileSync(process.execPath, ['-e', program], { env, encoding: 'utf8' }).split('\n').map(Number)
  assert.ok(main >= 2048 && thread < 512, `${main} and ${thread} MiB`)
})

test('the smallest CPU quota counts', t => {
  const quotaIn = files => cpuQuota(rootWith(t, files))
  const v1 = { 'proc/self/cgroup': '3:cpu,cpuacct:/docker/abc\n', 'sys/fs/cgroup/cpu/cpu.cfs_period_us': '100000\n' }
  assert.equal(quotaIn({ ...v1, 'sys/fs/cgroup/cpu/cpu.cfs_quota_us': '150000\n' }), 1.5)
  assert.equal(quotaIn({ ...v1, 'sys/fs/cgroup/cpu/cpu.cfs_quota_us': '-1\n' }), Infinity)
  const v2 = { 'proc/self/cgroup': '0::/pod/broker\n', 'sys/fs/cgroup/pod/broker/cpu.max': 'max 100000\n' }
  assert.equal(quotaIn(v2), Infinity)
  assert.equal(quotaIn({ ...v2, 'sys/fs/cgroup/pod/cpu.max': '300000 100000\n' }), 3)
  assert.equal(quotaIn({}), Infinity)
})
