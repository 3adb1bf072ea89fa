/**
 * Importing a `.bin` file as an asset yields the path at which its bytes can be read. Inside the executable, that path is under /$bunfs.
 */
declare module "*.bin" {
  const path: string;
  export default path;
}
