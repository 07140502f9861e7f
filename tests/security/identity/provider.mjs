// A company's network on loopback: npm's oidc-provider with a private CA, an outbound proxy without which Raftsman
// cannot reach the provider, and a reverse proxy that serves a console below a sub-path.
// usage: node provider.mjs NPM_PREFIX KEY_AND_CERTIFICATE CONSOLE_HOST:PORT, with the CA in NODE_EXTRA_CA_CERTS.
// Prints its addresses as one line of JSON. The outbound proxy also takes the `commands` below as POSTs.

import { generateKeyPairSync, sign } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { createRequire } from 'node:module';
import { connect } from 'node:net';
import { json } from 'node:stream/consumers';

const [prefix, keyFile, consoleAddress] = process.argv.slice(2);
const { default: Provider } = await import(createRequire(`${prefix}/`).resolve('oidc-provider'));
const SUB_PATH = '/tools/kafka/';
const tls = { key: readFileSync(keyFile), cert: readFileSync(keyFile) };
const servers = [https.createServer(tls), https.createServer(tls), http.createServer()];
const [providerServer, reverseProxy, outboundProxy] = servers;
await Promise.all(servers.map(server => once(server.listen(0, '127.0.0.1'), 'listening')));
const [providerPort, consolePort, proxyPort] = servers.map(server => server.address().port);
const issuer = `https://127.0.0.1:${providerPort}`;
// Browsers take the other host name for another site.
const consoleUrl = `https://localhost:${consolePort}${SUB_PATH}`;

// `claims` replace those of ID tokens.
const state = { user: 'ann', groups: [], claims: {}, isUnsigned: false, isStalled: false, renewals: 0, revocations: 0 };
const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
const withoutBrowser = { response_types: [], redirect_uris: [] };
const provider = new Provider(issuer, {
  jwks: { keys: [privateKey.export({ format: 'jwk' })] },
  cookies: { keys: ['a key for tests'] },
  clients: [
    { client_id: 'console', client_secret: 'console+secret %/:', redirect_uris: [consoleUrl] },
    { client_id: 'application', client_secret: 'secret', grant_types: ['client_credentials'], ...withoutBrowser },
    { client_id: 'cli', token_endpoint_auth_method: 'none', ...withoutBrowser,
      grant_types: ['urn:ietf:params:oauth:grant-type:device_code', 'refresh_token'] },
  ],
  pkce: { required: () => true },
  claims: { openid: ['sub'], groups: ['groups'], profile: ['name'], email: ['email'] },
  findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, groups: state.groups }) }),
  extraTokenClaims: () => ({ groups: state.groups }),
  features: {
    devInteractions: { enabled: false },
    clientCredentials: { enabled: true },
    deviceFlow: { enabled: true },
    revocation: { enabled: true },
    resourceIndicators: {
      // The console's access token is for UserInfo, which rejects tokens for other APIs.
      defaultResource: (_, client) => (client.clientId === 'console' ? undefined : 'urn:kafka'),
      useGrantedResource: () => true,
      getResourceServerInfo: () => ({ scope: 'kafka', audience: 'kafka', accessTokenFormat: 'jwt' }),
    },
  },
});
provider.on('refresh_token.consumed', () => state.renewals++);
provider.on('refresh_token.destroyed', () => state.revocations++);

function changed(idToken) {
  const encode = value => Buffer.from(JSON.stringify(value)).toString('base64url');
  const [header, payload] = idToken.split('.');
  const claims = encode({ ...JSON.parse(Buffer.from(payload, 'base64url')), ...state.claims });
  if (state.isUnsigned) return `${encode({ alg: 'none' })}.${claims}.`;
  return `${header}.${claims}.${sign('sha256', Buffer.from(`${header}.${claims}`), privateKey).toString('base64url')}`;
}

const tunnelPorts = new Set();
provider.use(async (context, next) => {
  if (context.get('user-agent') === 'raftsman' && !tunnelPorts.has(context.socket.remotePort)) {
    context.status = 403;
  } else if (!context.path.startsWith('/interaction/')) {
    await next();
    if (context.body?.id_token) context.body.id_token = changed(context.body.id_token);
  } else if (context.method === 'GET') {
    context.body = `<form method="post" action="${context.href}"><button>Sign in</button></form>`;
  } else {
    const { params } = await provider.interactionDetails(context.req, context.res);
    const grant = new provider.Grant({ accountId: state.user, clientId: params.client_id });
    grant.addOIDCScope(params.scope);
    const result = { login: { accountId: state.user }, consent: { grantId: await grant.save() } };
    context.status = 303;
    context.redirect(await provider.interactionResult(context.req, context.res, result));
  }
});
providerServer.on('request', provider.callback());

reverseProxy.on('request', (request, response) => {
  if (!request.url.startsWith(SUB_PATH)) return response.writeHead(404).end();
  const url = `http://${consoleAddress}/${request.url.slice(SUB_PATH.length)}`;
  const forwarded = http.request(url, { method: request.method, headers: request.headers, agent: false },
    reply => reply.pipe(response.writeHead(reply.statusCode, reply.headers)));
  request.pipe(forwarded.on('error', () => response.destroy()));
});

const stalled = [];
outboundProxy.on('connect', (request, client) => {
  client.on('error', () => client.destroy());
  if (state.isStalled) return stalled.push(client);
  if (request.headers['proxy-authorization'] !== `Basic ${btoa('user:proxy-secret')}`) return client.end('HTTP/1.1 407 No\r\n\r\n');
  const tunnel = connect(providerPort, '127.0.0.1', () => {
    tunnelPorts.add(tunnel.localPort);
    client.write('HTTP/1.1 200 OK\r\n\r\n');
    client.pipe(tunnel).pipe(client);
  }).on('error', () => client.destroy());
});

const commands = {
  '/set': changes => {
    stalled.splice(0).forEach(client => client.destroy());
    return Object.assign(state, changes);
  },
  // Submits the provider's forms as a new browser would. Returns the parameters of the redirect to the console.
  '/visit': async ({ url }) => {
    const cookies = new Map();
    let body;
    while (url?.startsWith(issuer)) {
      const headers = { cookie: [...cookies.values()].join('; ') };
      const response = await fetch(url, { method: body ? 'POST' : 'GET', body, headers, redirect: 'manual' });
      for (const line of response.headers.getSetCookie()) cookies.set(line.split('=')[0], line.split(';')[0]);
      const page = await response.text();
      const redirect = response.headers.get('location');
      const fields = [...page.matchAll(/type="hidden" name="(.*?)" value="(.*?)"/g)].map(found => found.slice(1));
      body = redirect ? undefined : new URLSearchParams(fields);
      url = redirect ? new URL(redirect, url).href : page.match(/<form[^>]* action="(.*?)"/)?.[1];
    }
    return url ? Object.fromEntries(new URL(url).searchParams) : {};
  },
};
outboundProxy.on('request', async (request, response) => response.end(JSON.stringify(await commands[request.url](await json(request)))));

console.log(JSON.stringify({ issuer, consoleUrl, proxy: `127.0.0.1:${proxyPort}` }));
// The library prints notices, which nobody reads from here on.
console.info = () => {};
