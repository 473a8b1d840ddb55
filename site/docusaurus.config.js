// The manual as a static site: npm run docs:site. Pages have the paths of their files, so links that leave docs/ work as in the repository.
const { version } = require('../package.json')

const address = new URL(process.env.SITE_URL ?? 'http://localhost/')

module.exports = {
  title: 'Bayou',
  url: address.origin,
  baseUrl: address.pathname,
  favicon: 'icon.svg',
  staticDirectories: ['static'],
  onBrokenLinks: 'throw',
  onBrokenAnchors: 'throw',
  future: { v4: true, faster: true },
  markdown: {
    format: 'md',
    emoji: false,
    // Without an extension, the generator would take this file for a page.
    preprocessor: ({ fileContent }) => fileContent.replace('](LICENSE)', '](pathname:///LICENSE.txt)'),
    hooks: { onBrokenMarkdownLinks: 'throw', onBrokenMarkdownImages: 'throw' },
  },
  plugins: [
    [
      '@docusaurus/plugin-content-docs',
      {
        path: '..',
        include: ['{README,CHANGELOG,CONTRIBUTING,SECURITY}.md', 'docs/**/*.md', 'examples/*/README.md', 'bench/README.md'],
        routeBasePath: '/',
        sidebarPath: './sidebars.js',
        numberPrefixParser: false,
      },
    ],
  ],
  themes: [
    ['@docusaurus/theme-classic', { customCss: './theme.css' }],
    [
      '@easyops-cn/docusaurus-search-local',
      {
        docsRouteBasePath: '/',
        docsDir: '../docs',
        indexBlog: false,
        hashed: true,
        explicitSearchResultPath: true,
        // A search finds these only from one of their own pages, or if they are chosen on the page of results.
        searchContextByPaths: [
          { path: 'docs/internals', label: 'Internals' },
          { path: 'bench', label: 'Benchmarks' },
          { path: 'CHANGELOG', label: 'Changelog' },
        ],
        ignoreFiles: [/^docs\/internals\/adr/],
      },
    ],
  ],
  themeConfig: {
    navbar: { title: `Bayou ${version}`, logo: { src: 'icon.svg', alt: '' } },
    colorMode: { respectPrefersColorScheme: true },
    prism: { additionalLanguages: ['bash', 'properties'] },
  },
}
